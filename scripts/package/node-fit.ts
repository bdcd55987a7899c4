/** Decides whether a copy of a Node's binary would run on another machine. */
import { basename } from "node:path";
import { runLdd } from "./files.ts";

export interface NodeBuild {
  readonly version: string;
  /** What `ldd` prints for the binary, or "" if it cannot read it. */
  readonly ldd: string;
  /** `process.config`, which has the result of Node's configure.py. */
  readonly config: {
    readonly variables: object;
    readonly target_defaults: { readonly defines: readonly string[] };
  };
}

/** The parts of glibc and of GCC's runtime. The .deb depends on them, and the image includes them. */
const SYSTEM_LIBRARY =
  /^(?:lib(?:c|m|dl|rt|pthread|stdc\+\+|gcc_s|atomic)|ld-linux[\w-]*|linux-vdso)\.so\.\d+$/;
const SYSTEM_FOLDER = /^(?:\/usr)?\/lib(?:64)?(?:\/\w+-linux-gnu)?\/[^/]+$/;

/** Returns why this Node cannot go into a package, as the rest of a sentence about it, or undefined if it can. */
export function findMisfit({ version, ldd, config }: NodeBuild = readRunningBuild()): string | undefined {
  if (!/^v\d+\.\d+\.\d+$/.test(version)) return "is not a release";
  // quorate's native addons need glibc, and a static binary could not load them at all.
  if (!ldd.includes("libc.so.6")) return "is not linked to glibc";
  // A line is "NAME => PATH (ADDRESS)", or has only one of the two. Nix names its own loader by a path on the left.
  const files = ldd.split("\n").flatMap((line) =>
    line
      .replace(/ \(0x\w+\)$/, "")
      .trim()
      .split(" => "),
  );
  const other = files.find((file) => !SYSTEM_LIBRARY.test(basename(file)));
  if (other !== undefined) return `needs ${other === "not found" ? "a library that is missing" : other}`;
  const moved = files.find((file) => file.includes("/") && !SYSTEM_FOLDER.test(file));
  if (moved !== undefined) return `needs ${moved}`;

  const { defines } = config.target_defaults;
  const isSet = (variable: string): boolean => Boolean(Reflect.get(config.variables, variable));
  if (defines.some((define) => define.startsWith("NODE_SHARED_BUILTIN_")))
    return "loads some of its built-in modules from other files";
  if (isSet("icu_default_data")) return "loads its ICU data from another file";
  if (isSet("openssl_is_fips")) return "loads OpenSSL's FIPS module from another file";
  if (isSet("openssl_system_ca_path") || defines.includes("NODE_OPENSSL_CERT_STORE"))
    return "loads its certificate authorities from other files";
  return undefined;
}

function readRunningBuild(): NodeBuild {
  const { version, config, execPath } = process;
  try {
    return { version, config, ldd: runLdd(execPath) };
  } catch {
    // ldd fails for a static binary, and for one that was linked to another C library.
    return { version, config, ldd: "" };
  }
}
