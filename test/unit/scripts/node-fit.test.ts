import { expect, test } from "vitest";
import { findMisfit, type NodeBuild } from "#scripts/package/node-fit.ts";

const LIBRARIES = ["atomic.so.1", "dl.so.2", "m.so.6", "stdc++.so.6", "gcc_s.so.1", "pthread.so.0", "c.so.6"];

/** Returns what ldd prints for a Node with the usual libraries, and with further lines. */
function formatLdd(folder: string, ...more: readonly string[]): string {
  const usual = LIBRARIES.map((name) => `lib${name} => ${folder}/lib${name}`);
  const lines = ["linux-vdso.so.1", ...usual, ...more];
  return lines
    .map((line) => (line.endsWith("not found") ? line : `${line} (0x00007f4a183ed000)`))
    .join("\n\t");
}

const DEBIAN = "/lib/x86_64-linux-gnu";
const OFFICIAL: NodeBuild = {
  version: "v26.10.0",
  ldd: formatLdd(DEBIAN, "/lib64/ld-linux-x86-64.so.2"),
  config: {
    variables: { icu_small: false, openssl_is_fips: false },
    target_defaults: { defines: ["NODE_OPENSSL_CONF_NAME=nodejs_conf", "ICU_NO_USER_DATA_OVERRIDE"] },
  },
};

test.for([
  ["Debian", OFFICIAL.ldd],
  ["arm64", formatLdd("/lib/aarch64-linux-gnu", "/lib/ld-linux-aarch64.so.1")],
  ["Fedora", formatLdd("/lib64", "/lib64/ld-linux-x86-64.so.2")],
  ["Arch", formatLdd("/usr/lib", "/lib64/ld-linux-x86-64.so.2 => /usr/lib64/ld-linux-x86-64.so.2")],
] as const)("an official Node on %s fits into a package", ([, ldd]) => {
  expect(findMisfit({ ...OFFICIAL, ldd })).toBeUndefined();
});

test.for([
  [`libnode.so.147 => ${DEBIAN}/libnode.so.147`, "needs libnode.so.147"],
  [`libcrypto.so.3 => ${DEBIAN}/libcrypto.so.3`, "needs libcrypto.so.3"],
  ["libicuuc.so.78 => /opt/conda/lib/libicuuc.so.78", "needs libicuuc.so.78"],
  ["libatomic.so.1 => not found", "needs a library that is missing"],
  ["libstdc++.so.6 => /home/linuxbrew/lib/libstdc++.so.6", "needs /home/linuxbrew/lib/libstdc++.so.6"],
  ["libstdc++.so.6 => /usr/lib/node/libstdc++.so.6", "needs /usr/lib/node/libstdc++.so.6"],
  [
    "/nix/store/a/ld-linux-x86-64.so.2 => /lib64/ld-linux-x86-64.so.2",
    "needs /nix/store/a/ld-linux-x86-64.so.2",
  ],
] as const)("a Node that loads %s does not fit", ([line, misfit]) => {
  expect(findMisfit({ ...OFFICIAL, ldd: formatLdd(DEBIAN, line) })).toBe(misfit);
});

test.for(["", "statically linked", "libc.musl-x86_64.so.1 => /lib/ld-musl-x86_64.so.1 (0x7f4a183ed000)"])(
  "a Node does not fit if ldd says '%s'",
  (ldd) => expect(findMisfit({ ...OFFICIAL, ldd })).toBe("is not linked to glibc"),
);

test.for([
  ["built-in modules", {}, ["NODE_SHARED_BUILTIN_UNDICI_UNDICI_PATH=/usr/share/nodejs/undici.js"]],
  ["ICU data", { icu_small: true, icu_default_data: "/usr/share/icu" }, []],
  ["FIPS module", { openssl_is_fips: true }, []],
  ["certificate authorities", { openssl_system_ca_path: "/etc/pki/bundle.crt" }, []],
  ["certificate authorities", {}, ["NODE_OPENSSL_CERT_STORE"]],
] as const)("a Node whose %s are outside its binary does not fit", ([part, variables, defines]) => {
  expect(findMisfit({ ...OFFICIAL, config: { variables, target_defaults: { defines } } })).toContain(part);
});

test("a nightly Node does not fit, because no licence could be linked", () => {
  expect(findMisfit({ ...OFFICIAL, version: "v27.0.0-nightly20270101abcdef" })).toBe("is not a release");
});
