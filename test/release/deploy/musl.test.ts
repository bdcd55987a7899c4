/**
 * Programs on Alpine resolve names with musl, which is stricter than glibc (src/network/lookup_name.c and res_msend.c). It asks
 * for A and AAAA at once, and one NXDOMAIN fails both. It sends no EDNS, and before 1.2.4 it never repeats a query over TCP.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { copyDeployFile } from "./files.ts";

const SERVICE = "192.0.2.53";
const RESOLVER = "192.0.2.1";

const LOOK_UP = `#include <netdb.h>
#include <stdio.h>
int main(int count, char **args) {
  struct addrinfo *each = 0;
  char text[64];
  getaddrinfo(args[1], 0, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &each);
  for (; each; each = each->ai_next)
    if (!getnameinfo(each->ai_addr, each->ai_addrlen, text, sizeof text, 0, 0, NI_NUMERICHOST)) puts(text);
}`;

test.for([
  { through: "the service itself", settings: `nameserver ${SERVICE}` },
  {
    through: "dnsmasq and a pod's search list",
    settings: `nameserver ${RESOLVER}\nsearch svc.cluster.local discovery.internal\noptions ndots:5`,
  },
])("musl finds the addresses of a cluster of nine through $through", async ({ settings }, context) => {
  const programs = requireBoth(findProgram("musl-gcc"), findProgram("dnsmasq"));
  const [lab, [, [compiler, dnsmasq]]] = openLab(context, requireBoth(namespaces, programs));
  const program = join(lab.dir, "look-up");
  writeFileSync(`${program}.c`, LOOK_UP);
  await lab.ok(compiler, ["-o", program, `${program}.c`]);
  const place = await openNamespace(lab, { addresses: [SERVICE, RESOLVER], nameserver: SERVICE });
  writeFileSync(join(lab.dir, "resolv.conf"), `${settings}\n`);
  const service = await Quorate.start(lab, {
    place,
    port: 8087,
    dns: `${SERVICE}:53`,
    flags: ["--follow=off"],
  });
  const flags = [
    "--keep-in-foreground",
    "--user=root",
    "--pid-file=",
    "--no-resolv",
    "--local=/cluster.local/",
  ];
  const file = `--conf-file=${copyDeployFile(lab, "dns/dnsmasq.conf")}`;
  lab.start("dnsmasq", dnsmasq, [...flags, file, `--listen-address=${RESOLVER}`, "--bind-interfaces"], {
    place,
  });
  const lookUp = async (name: string): Promise<string[]> =>
    (await lab.ok(program, [name], { place })).split("\n").filter(Boolean).toSorted();

  for (const prefix of ["10.0.1.", "fd00::"]) {
    const addresses = Array.from({ length: 9 }, (_, at) => `${prefix}${at + 1}`);
    const hosts = addresses.map((address) => (address.includes(":") ? `%5B${address}%5D` : address));
    const members = hosts.map((host, at) => `member=m${at}=http://${host}:2380`);
    const domain = await service.fetchDomain(await service.newToken(members.join("&")));
    await eventually("the name server answers", async () => (await lookUp(`m0.${domain}`))[0]);
    expect(await lookUp(`m8.${domain}`)).toEqual([addresses[8]]);
    expect(await lookUp(`client.${domain}`)).toEqual(addresses);
    expect(await lookUp(`m9.${domain}`)).toEqual([]);
  }
});
