/** Each format yields the arguments and variables that the member would get. */
import { join } from "node:path";
import { expect, test } from "vitest";
import type { InspectedLaunch } from "#cli/doctor/files/launch.ts";
import { readLaunch } from "#cli/doctor/files/read-launch.ts";
import { createFolderWith } from "../support.ts";

/** Reads the first file. The folders `etc` and `lib` hold the installed units. */
function read(files: Readonly<Record<string, string>>): InspectedLaunch {
  const folder = createFolderWith(files);
  return readLaunch(join(folder, Object.keys(files)[0] ?? ""), [join(folder, "etc"), join(folder, "lib")]);
}

test("an environment file is read with its unit and the unit's drop-ins", () => {
  const launch = read({
    "default/etcd": "F=file\nETCD_OPTS=--x 'y z'\n",
    "lib/etcd.service":
      '[Service]\nEnvironmentFile=-@DIR@/default/%p\nEnvironment=A=unit F=unit B=unit "C=c c"\nExecStart=-etcd $ETCD_OPTS \\\n# comment\n ${C} --a=$A $NONE "" $$ %%\n',
    "lib/etcd.service.d/1.conf": "[Service]\nEnvironment=HIDDEN=1\n",
    "etc/etcd.service.d/1.conf": "[Service]\nEnvironment=B=1 D=1\n",
    "lib/etcd.service.d/2.conf": "[Service]\nEnvironment=B=2\n",
  });
  expect(launch.argv).toEqual(["--x", "y z", "c c", "--a=$A", "", "$", "%"]);
  expect(launch.environment).toEqual({ F: "file", B: "2", D: "1" });
});

test("a unit may start the member through a shell", () => {
  const unit =
    '[Service]\nEnvironment=N=a\nExecStart=bash -c "GOMAXPROCS=$(nproc) /usr/bin/etcd --name=\\"${N}\\" --x $N"\n';
  expect(read({ "etcd.service": unit }).argv).toEqual(["--name=a", "--x", "a"]);
});
