/**
 * A network namespace and a folder, in which one version of quorate stores data or opens it. Stored data has addresses
 * in it, so every site has the same ones. All paths are relative, which keeps this machine's paths out of a fixture.
 */
import { writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { type EtcdBinaries, etcd35, etcdutl, requireBoth } from "#test/support/lab/binaries.ts";
import { PATIENT_VARIABLES, READY } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import type { Finished, Lab, Place } from "#test/support/lab/lab.ts";
import { probeMachines } from "#test/support/lab/machine.ts";
import { namespaces, openNamespace, UNSHARE } from "#test/support/lab/namespace.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Helper } from "#test/support/lab/rig/helper.ts";
import type { HttpResponse } from "#test/support/lab/rig/http.ts";
import type { ClientFunctions, RequestOptions } from "./client-program.ts";

export const SITE_NEEDS = requireBoth(
  requireBoth(etcd35, etcdutl),
  requireBoth(namespaces, probeMachines(UNSHARE)),
);

export const SERVICE = "http://127.0.0.1:8087";
export const ADMIN_KEY = "0a1b2c3d4e5f60718293a4b5c6d7e8f9fedcba98765432100123456789abcdef";
/** Most fixtures have few processes, and would spend their time waiting for the first election. */
export const QUICK_ELECTION = ["--heartbeat-interval=20", "--election-timeout=200"];

export type Variables = Readonly<Record<string, string>>;

export class Site {
  readonly lab: Lab;
  readonly place: Place;
  /** The program whose data is recorded, or which opens the data. */
  readonly quorate: string;
  readonly #etcd: EtcdBinaries;
  readonly #etcdutl: string;
  #client: Helper<ClientFunctions> | undefined;

  private constructor(lab: Lab, place: Place, quorate: string, etcd: EtcdBinaries, utility: string) {
    this.lab = lab;
    this.place = place;
    this.quorate = quorate;
    this.#etcd = etcd;
    this.#etcdutl = utility;
  }

  static async open(
    lab: Lab,
    quorate: string,
    [etcd, utility]: readonly [EtcdBinaries, string],
  ): Promise<Site> {
    const namespace = await openNamespace(lab, { nameserver: "127.0.0.1" });
    // An agent runs the etcd on the PATH, which must be the version that wrote the member's data.
    const PATH = [dirname(etcd.etcd), process.env["PATH"]].join(delimiter);
    const variables = Object.entries({ PATH, ...PATIENT_VARIABLES }).map((pair) => pair.join("="));
    const place: Place = {
      wrap: (command, args) => namespace.wrap("env", [`--chdir=${lab.dir}`, ...variables, command, ...args]),
    };
    return new Site(lab, place, quorate, etcd, utility);
  }

  /** Returns the path of a file for this process. */
  locate(file: string): string {
    return join(this.lab.dir, file);
  }

  start(name: string, command: string, args: readonly string[]): Program {
    return this.lab.start(name, command, args, { place: this.place });
  }

  /** Runs a command of quorate that must succeed. */
  runQuorate(args: readonly string[], env: Variables = {}): Promise<string> {
    return this.lab.ok(this.quorate, args, { place: this.place, env });
  }

  etcdctl(...args: readonly string[]): Promise<string> {
    return this.lab.ok(this.#etcd.etcdctl, args, { place: this.place });
  }

  tryEtcdctl(...args: readonly string[]): Promise<Finished> {
    return this.lab.run(this.#etcd.etcdctl, args, { place: this.place });
  }

  request(method: string, url: string, options: RequestOptions = {}): Promise<HttpResponse> {
    return this.#getClient().call("request", method, url, options);
  }

  /** Sends a request that must succeed. */
  async requestOk(method: string, url: string, options: RequestOptions = {}): Promise<HttpResponse> {
    const response = await this.request(method, url, options);
    if (response.status >= 200 && response.status < 300) return response;
    throw new Error(`${method} ${url} got status ${response.status}: ${response.body}`);
  }

  resolve(...args: Parameters<ClientFunctions["resolve"]>): Promise<string[]> {
    return this.#getClient().call("resolve", ...args);
  }

  /** Waits until `url` answers with 200. @throws Error at once if the program exits, as when it rejects its data. */
  async waitUntilUp(program: Program, url: string): Promise<void> {
    const isUp = await eventually(
      `${program.name} answers at ${url}`,
      async () => program.running && (observe(await this.request("GET", url)).status === 200 || undefined),
      200,
    );
    if (!isUp) throw new Error(`${program.name} has exited\n${program.tail()}`);
  }

  /** Starts the service, which is also the site's name server. */
  async startService(flags: readonly string[], url = SERVICE): Promise<Program> {
    writeFileSync(this.locate("admin.keys"), `ops ${ADMIN_KEY}\n`, { mode: 0o600 });
    const service = this.start("service", this.quorate, [
      "serve",
      `--listen-http=${url}`,
      `--public-url=${url}`,
      "--listen-dns=127.0.0.1:53",
      "--dns-allow-domain=example.com",
      "--admin-key=admin.keys",
      "--require-owner-key",
      // A fixture's tokens must outlive the release that stored them.
      "--token-ttl=87600h",
      ...flags,
    ]);
    await this.waitUntilUp(service, `${url}/readyz`);
    return service;
  }

  /** Starts a real etcd of one member. */
  async startEtcd(dataDir: string, clientPort: number): Promise<Program> {
    const url = `http://127.0.0.1:${clientPort}`;
    const etcd = this.start(dataDir, this.#etcd.etcd, [
      `--data-dir=${dataDir}`,
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      `--listen-peer-urls=http://127.0.0.1:${clientPort + 1}`,
      ...QUICK_ELECTION,
    ]);
    await etcd.waitForOutput(READY);
    return etcd;
  }

  /** Starts a real etcd of one member from a snapshot file. */
  async restoreEtcd(file: string, clientPort: number): Promise<Program> {
    const dataDir = `${file}.etcd`;
    await this.lab.ok(this.#etcdutl, ["snapshot", "restore", file, `--data-dir=${dataDir}`]);
    return this.startEtcd(dataDir, clientPort);
  }

  #getClient(): Helper<ClientFunctions> {
    const file = join(import.meta.dirname, "client-program.ts");
    this.#client ??= new Helper(this.lab, "client", [file], { place: this.place });
    return this.#client;
  }
}

export function withKey(key: string): RequestOptions {
  return { headers: { authorization: `Bearer ${key}` } };
}
