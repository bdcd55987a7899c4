/** A network with a discovery service, an S3 server and an operator's computer, in which clean Debian servers boot. */
import { appendFileSync } from "node:fs";
import { dirname } from "node:path";
import { expect } from "vitest";
import { must } from "#lib/assert.ts";
import { QUORATE } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import type { Lab, Place } from "#test/support/lab/lab.ts";
import { CLIENT_ADDRESS, createBridge, Machine } from "#test/support/lab/machine.ts";
import { openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { type S3Server, startS3 } from "#test/support/lab/s3.ts";
import { bootServer } from "#test/support/lab/server.ts";
import { Shell } from "#test/support/lab/shell.ts";
import { typeStrictly } from "#test/support/lab/typist.ts";
import { buildPackages } from "./type-on-server.ts";

const SERVICE = "discovery.example.com";
const LAN_ADDRESS = "10.0.1.5";
/** The placeholder for the join URL in the guide and in the user data. */
export const EXAMPLE_JOIN_URL = /quorate(?:\+http)?:\/\/SECRET@\S+/;
const PATIENT_CLIENTS = "export ETCDCTL_DIAL_TIMEOUT=30s ETCDCTL_COMMAND_TIMEOUT=30s";
/** A file that gets every typed command with its output. */
const TRANSCRIPT = process.env["TRANSCRIPT"];

export interface Terminal {
  /** Types the commands of a page, and checks their output. */
  follow(markdown: string): Promise<void>;
  /** Like `follow`, for one command. */
  type(command: string, expected?: string): Promise<void>;
  /** Runs a command and returns its output, whatever its exit code. */
  read(command: string): Promise<string>;
}

export interface Host extends Terminal {
  readonly address: string;
  reboot(): Promise<void>;
  /** Removes the machine as a power failure does, along with its disk. */
  destroy(): Promise<void>;
}

export interface DataCenter {
  readonly operator: Terminal;
  readonly s3: S3Server;
  /** The folder with the .deb. */
  readonly release: string;
  /** Boots infraN, which has the .deb in its current directory. */
  readonly boot: (n: number) => Promise<Host>;
}

/** The guides name a service on a LAN. This rewrites a section for the data center's public service, which has HTTPS. */
export function usePublicService(section: string): string {
  return section
    .replace(`http://${LAN_ADDRESS}:8087`, `https://${SERVICE}`)
    .replace(`quorate+http://…@${LAN_ADDRESS}:8087`, `quorate://…@${SERVICE}`);
}

export async function openDataCenter(
  lab: Lab,
  cgroup: string,
  weed: string,
  service: "lan" | "public",
): Promise<DataCenter> {
  const hosts = [`${CLIENT_ADDRESS} ${SERVICE}`];
  const hub = await openNamespace(lab, { nameserver: "127.0.0.1", hosts });
  await createBridge(lab, hub);
  await lab.ok("ip", ["address", "add", LAN_ADDRESS, "dev", "lo"], { place: hub });
  const authority = await makeAuthority(lab);
  const tls = { ca: authority.ca, ...(await authority.issue("service", [`DNS:${SERVICE}`])) };
  const site = { place: hub, host: CLIENT_ADDRESS };
  const [release, s3] = await Promise.all([
    buildPackages(lab, "deb"),
    startS3(lab, weed, site),
    service === "lan"
      ? Quorate.start(lab, { place: hub, host: LAN_ADDRESS, port: 8087 })
      : Quorate.start(lab, { ...site, port: 443, tls, flags: [`--public-url=https://${SERVICE}`] }),
  ]);
  const PATH = `${dirname(QUORATE)}:${process.env["PATH"]}`;
  const desk = new Shell(lab, hub, { PATH, SSL_CERT_FILE: tls.ca, NO_PROXY: "*", no_proxy: "*" });
  await desk.run(PATIENT_CLIENTS);

  const logIn = async (server: Place): Promise<Shell> => {
    const shell = new Shell(lab, server, {});
    await shell.run(`cd; ${PATIENT_CLIENTS}`);
    return shell;
  };
  const boot = async (n: number): Promise<Host> => {
    const machine = new Machine(lab, `infra${n}`, `10.0.1.${9 + n}`, hub);
    await machine.plugIn();
    await machine.configure(`ip route add default via ${CLIENT_ADDRESS}`);
    const server = await bootServer(lab, cgroup, { release }, machine);
    let shell = await logIn(server);
    // The image already has etcd-server, so this starts it as apt would.
    const setup = `echo ${machine.name} > /etc/hostname; hostname ${machine.name}; ln -s /mnt/release/*.deb .
printf '%s\\n' '127.0.0.1 localhost' '127.0.1.1 ${machine.name}' '${hosts[0]}' > /etc/hosts
install -D -m 644 ${tls.ca} /etc/ssl/certs/ca-certificates.crt
printf '[Service]\\nEnvironment=AWS_ENDPOINT_URL=${s3.env.AWS_ENDPOINT_URL} QUORATE_REPLACE_AFTER=10s\\n' |
  install -D -m 644 /dev/stdin /etc/systemd/system/quorate-member.service.d/test.conf
systemctl enable --now etcd 2> /dev/null; systemctl is-active etcd`;
    expect(await shell.run(setup)).toBe("active");
    const followLog = (): unknown =>
      lab.start(`journal of ${machine.name}`, "journalctl", ["-fu", "quorate-member", "-o", "cat"], {
        place: server,
      });
    followLog();
    return {
      ...createTerminal(machine.name, () => shell),
      address: machine.address,
      async reboot() {
        record(machine.name, "# reboots", "");
        await expect(shell.run("kill $(pidof journalctl); exit")).rejects.toThrow("the shell ended");
        await server.reboot();
        shell = await logIn(server);
        followLog();
      },
      async destroy() {
        record(machine.name, "# is destroyed", "");
        await machine.unplug();
        await server.destroy();
      },
    };
  };
  return { operator: createTerminal("operator", () => desk), s3, release, boot };
}

/** Returns a section of a page, with its subsections. */
export function findSection(page: string, title: string): string {
  const section = page.split(/^## /m).find((text) => text.startsWith(title));
  return must(section, () => `the page has no section "${title}"`);
}

function createTerminal(name: string, getShell: () => Shell): Terminal {
  const follow = async (markdown: string): Promise<void> => {
    const mismatch = await typeStrictly(getShell(), markdown, (typed, printed) =>
      record(name, typed, printed),
    );
    expect(mismatch, `on ${name}`).toBeUndefined();
  };
  return {
    follow,
    type(command, expected = "") {
      // In a console block, further lines would be taken for output, so put them all in one of bash's $'…' strings.
      const escaped = command.replaceAll(/['\\]/g, "\\$&").replaceAll("\n", "\\n");
      const asOne = command.includes("\n") ? `eval $'${escaped}'` : command;
      return follow(["```console", `$ ${asOne}`, expected, "```"].join("\n"));
    },
    async read(command) {
      const printed = await getShell().run(command);
      record(name, command, printed);
      return printed;
    },
  };
}

function record(name: string, command: string, printed: string): void {
  if (TRANSCRIPT) appendFileSync(TRANSCRIPT, `${`${name}$ ${command}\n${printed}`.trimEnd()}\n`);
}
