/** Starts the load balancers of the discovery service from the files in deploy/. Only certificate paths are changed. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Certificate } from "#test/support/lab/certificates.ts";
import type { Lab, Place } from "#test/support/lab/lab.ts";
import { copyDeployFile } from "./files.ts";

export const FRONT_ENDS: readonly string[] = ["10.0.2.10", "10.0.2.11", "10.0.2.12"];

/** @param existing The configuration that the machine already has. */
export async function startHaproxy(
  lab: Lab,
  haproxy: string,
  file: string,
  { cert, key }: Certificate,
  place: Place,
  existing = "",
): Promise<void> {
  const pem = join(lab.dir, "haproxy.pem");
  writeFileSync(pem, readFileSync(cert, "utf8") + readFileSync(key, "utf8"));
  const config = copyDeployFile(lab, file, { "/etc/haproxy/discovery.pem": pem });
  writeFileSync(config, existing + readFileSync(config, "utf8"));
  // With -dW, a warning is an error.
  await lab.ok(haproxy, ["-c", "-dW", "-f", config], { place });
  lab.start("haproxy", haproxy, ["-db", "-f", config], { place });
}

export async function startNginx(
  lab: Lab,
  nginx: string,
  file: string,
  { cert, key }: Certificate,
  place: Place,
  existing = "",
): Promise<void> {
  const site = copyDeployFile(lab, file, {
    "/etc/ssl/quorate/discovery.pem": cert,
    "/etc/ssl/quorate/discovery.key": key,
  });
  await runNginx(lab, nginx, `include ${site}; ${existing}`, place);
}

/** @param sites The content of the http block. */
export async function runNginx(lab: Lab, nginx: string, sites: string, place: Place): Promise<void> {
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    .map((what) => `${what}_temp_path ${lab.dir};`)
    .join(" ");
  const config = join(lab.dir, "nginx.conf");
  writeFileSync(
    config,
    `daemon off; master_process off; pid ${lab.dir}/nginx.pid; error_log stderr notice; events { worker_connections 4096; }
http { access_log off; ${temporary} ${sites} }\n`,
  );
  const flags = ["-p", lab.dir, "-e", "stderr", "-c", config];
  await lab.ok(nginx, [...flags, "-t"], { place });
  await lab.start("nginx", nginx, flags, { place }).waitForOutput(/start worker|using the "epoll"/);
}

/** The balancers that have a configuration for several front ends. */
export const BALANCERS: readonly { name: string; file: string; start: typeof startNginx }[] = [
  { name: "haproxy", file: "haproxy/discovery.cfg", start: startHaproxy },
  { name: "nginx", file: "nginx/quorate-ha.conf", start: startNginx },
];
