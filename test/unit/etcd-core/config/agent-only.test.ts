import { expect, test } from "vitest";
import { readNodeConfig } from "#etcd-core/config/read-node-config.ts";
import { catchRejection, getErrorMessage } from "#lib/errors.ts";
import { createLogger } from "#lib/log/logger.ts";

const BARE_URL = `https://service/${"a".repeat(48)}`;

test.for([
  ["discovery", BARE_URL],
  ["discovery", "quorate://hush@service"],
  ["discovery", "quorate+http://hush@service"],
  ["discovery", `https://${"5e".repeat(30)}hush@service`],
  ["discovery-fallback", "wait"],
  ["secret-file", "hush"],
  ["join-only", "true"],
  ["backup-to", "/backups"],
] as const)("a node with %s %s as a flag, a variable or a key says to use quorate join", ([name, value]) => {
  const variable = `ETCD_${name.toUpperCase().replaceAll("-", "_")}`;
  const sources = [
    { argv: [`--${name}=${value}`], environment: {} },
    { argv: [], environment: { [variable]: value } },
    { argv: ["--config-file=etcd.yaml"], environment: {} },
  ];
  for (const { argv, environment } of sources) {
    const lines: string[] = [];
    const logger = createLogger("info", (line) => void lines.push(line));
    const error = catchRejection(() =>
      readNodeConfig(argv, environment, logger, undefined, () => `${name}: ${value}`),
    );
    expect(getErrorMessage(error)).toMatch(/`quorate join .* -- quorate node/);
    expect(lines.join("") + getErrorMessage(error)).not.toContain("hush");
  }
});
