import { expect, test } from "vitest";
import { ETCDCTL_DIALECT, readFlags } from "#cli/ctl/command-line/etcdctl-dialect.ts";
import { chooseJoinUrl } from "#cli/ctl/connection/choose-join-url.ts";
import { resolveClientOptions } from "#cli/ctl/connection/client-options.ts";
import { type CtlInvocation, GLOBAL_FLAGS } from "#cli/ctl/global-flags.ts";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { type Environment, resolveFlagValues, withVariables } from "#lib/flags/parse.ts";

const JOIN_URL = formatJoinUrl("http://127.0.0.1:1", new TokenKey());

function invoke(environment: Environment, ...argv: string[]): CtlInvocation {
  const typed = readFlags(GLOBAL_FLAGS, argv).given;
  const given = withVariables(GLOBAL_FLAGS, typed, environment, ETCDCTL_DIALECT);
  return {
    values: resolveFlagValues(GLOBAL_FLAGS, given),
    given: new Set(given.keys()),
    typed: new Set(typed.keys()),
    environment,
  };
}

test.for(["QUORATE_JOIN_URL", "ETCD_DISCOVERY", "ETCDCTL_DISCOVERY"])(
  "explicit endpoints beat a join URL in %s",
  async (name) => {
    const inherited = { [name]: JOIN_URL };
    const plain = { endpoints: ["a:1"], isSecure: false };
    expect(await chooseJoinUrl(invoke(inherited))).toBe(JOIN_URL);
    expect(await chooseJoinUrl(invoke(inherited, "--discovery-srv=a"))).toBeUndefined();
    expect(await resolveClientOptions(invoke(inherited, "--endpoints=a:1"))).toMatchObject(plain);
    expect(await resolveClientOptions(invoke({ ...inherited, ETCDCTL_ENDPOINTS: "a:1" }))).toMatchObject(
      plain,
    );
  },
);

test("with a join URL on the command line, --endpoints selects members over TLS, but ETCDCTL_ENDPOINTS does not", async () => {
  const flag = `--join-url=${JOIN_URL}`;
  expect(await resolveClientOptions(invoke({}, flag, "--endpoints=a:1"))).toMatchObject({
    endpoints: ["a:1"],
    isSecure: true,
  });
  await expect(resolveClientOptions(invoke({ ETCDCTL_ENDPOINTS: "a:1" }, flag))).rejects.toThrow(
    "127.0.0.1:1",
  );
});

test("a member's open token is ignored, but a damaged join URL never leads to localhost", async () => {
  expect(await chooseJoinUrl(invoke({ ETCD_DISCOVERY: `http://a/${"a".repeat(32)}` }))).toBeUndefined();
  await expect(resolveClientOptions(invoke({ QUORATE_JOIN_URL: "oops" }))).rejects.toThrow("damaged");
});

test.for(["--discovery=", "--join-url=", "--secret-file="])(
  "%s does not select the cluster of the environment",
  (flag) => {
    expect(() => invoke({ QUORATE_JOIN_URL: JOIN_URL }, flag)).toThrow("it is empty");
  },
);
