import { silentLogger } from "#lib/log/logger.ts";
import { ensureSelfSigned } from "#net/pki/self-signed.ts";
import { runNginx } from "#test/release/deploy/balancers.ts";
import { HERE, type Lab } from "#test/support/lab/lab.ts";

/** Starts nginx, which ends TLS and forwards everything below the URL `root` to `target`. */
export async function startPrefixProxy(lab: Lab, nginx: string, root: string, target: string): Promise<void> {
  const { host, hostname, pathname } = new URL(root);
  const { certFile, keyFile } = await ensureSelfSigned(lab.dir, [hostname], 1, silentLogger);
  const site = `server {
  listen ${host} ssl http2; ssl_certificate ${certFile}; ssl_certificate_key ${keyFile};
  location ${pathname} {
    proxy_pass ${target}/;
    proxy_set_header Host $http_host;
    proxy_set_header X-Forwarded-For $remote_addr;
    proxy_set_header X-Forwarded-Proto $scheme;
  }
}`;
  await runNginx(lab, nginx, site, HERE);
}
