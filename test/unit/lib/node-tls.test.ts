import { execFileSync } from "node:child_process";
import { rootCertificates } from "node:tls";
import { expect, test } from "vitest";

test("TLS still works in a process that has read a certificate's subject first", () => {
  const script = `import { X509Certificate } from "node:crypto";
    import { loadNodeTls, toLegacyCertificate } from "${import.meta.resolve("#lib/node-tls.ts")}";
    toLegacyCertificate(new X509Certificate(process.env.PEM));
    console.log(typeof loadNodeTls().createSecureContext);`;
  const options = { env: { PEM: rootCertificates[0] }, encoding: "utf8" } as const;
  expect(execFileSync(process.execPath, ["--input-type=module", "-e", script], options)).toBe("function\n");
});
