/** The service goes away in the middle of a bootstrap and comes back on its registry: no member is lost. */
import { describe, expect, test } from "vitest";
import {
  checkPutAndGet,
  listMemberNames,
  startMember,
  WAITING,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { Quorate } from "#test/support/lab/quorate.ts";

const SIGNALS = ["SIGTERM", "SIGKILL"] as const;

describe.concurrent.each(selectPrograms("etcd 3.5", "etcd 3.4"))("%s", (_name, found) => {
  test.for(SIGNALS)("bootstraps across restarts of the service with %s", async (signal, context) => {
    const [lab, etcd] = openLab(context, found);
    const service = await Quorate.start(lab);
    const discovery = await service.newToken("size=3");
    const flags = ["-discovery", discovery];
    await service.restart(signal);

    const first = await startMember(lab, etcd, { name: "first", flags });
    await first.program.waitForOutput(WAITING);
    await service.restart(signal);
    const second = await startMember(lab, etcd, { name: "second", flags });
    await second.program.waitForOutput(WAITING);
    await service.restart(signal);
    const third = await startMember(lab, etcd, { name: "third", flags });

    const members = [first, second, third];
    await waitUntilReady(members);
    await checkPutAndGet(lab, etcd, members);
    expect(await listMemberNames(lab, etcd, third)).toEqual(["first", "second", "third"]);
    const listed = (await service.status(discovery)).members.map(({ name }) => name);
    expect(listed).toEqual(["first", "second", "third"]);
  });

  test("waits for a service that is down at its start, and then joins", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const service = await Quorate.start(lab);
    const flags = ["-discovery", await service.newToken("size=1")];
    await service.program.stop("SIGKILL");
    const only = await startMember(lab, etcd, { name: "only", flags });
    await only.program.waitForOutput(/connection refused/);
    await service.restart("SIGKILL");
    await waitUntilReady([only]);
    expect(await listMemberNames(lab, etcd, only)).toEqual(["only"]);
  });
});
