/** A bug in each defence against a hostile service. */
import type { Mutant } from "../mutants.ts";

const BUGS: readonly Omit<Mutant, "seedsMax">[] = [
  {
    name: "hostile: a signature is not checked",
    file: "wire/signed/verify-message.ts",
    text: "if (!verify(",
    replacement: "if (false && !verify(",
  },
  {
    name: "hostile: any key may sign",
    file: "wire/signed/verify-message.ts",
    text: "tokenOfKey(key) !== token",
    replacement: "false",
  },
  {
    name: "hostile: a message serves any purpose",
    file: "client/signed/verify-state.ts",
    text: "message.purpose === purpose",
    replacement: "true",
  },
  {
    name: "hostile: the founding window never ends",
    file: "node/replace/founding.ts",
    text: "date > foundUntil",
    replacement: "false",
  },
  {
    name: "hostile: a founder is paused past the window",
    file: "node/replace/founding.ts",
    text: "return this.#outsideWindow(descriptor) ?? cluster;",
    replacement: "return cluster;",
  },
  {
    name: "hostile: fewer founders are enough",
    file: "node/replace/founding.ts",
    text: "registrations.length === descriptor.size",
    replacement: "registrations.length >= descriptor.size - 1",
  },
  {
    name: "hostile: a repeated registration counts twice",
    file: "node/replace/founding.ts",
    text: "new Set(names).size < names.length || new Set(urls).size < urls.length",
    replacement: "false",
    also: [
      {
        file: "client/registration/initial-cluster.ts",
        text: "for (const value of values) {",
        replacement: "for (const value of new Set(values)) {",
      },
    ],
  },
  {
    name: "hostile: an earlier disk's registration counts",
    file: "node/replace/founding.ts",
    text: "each.nonce === nonce && ",
    replacement: "",
  },
  {
    name: "hostile: the member IDs ignore the nonces",
    file: "wire/signed/founding-token.ts",
    text: 'nonces.join("")',
    replacement: '""',
  },
  {
    name: "hostile: --join-only is ignored",
    file: "node/replace/founding.ts",
    text: "self.joinOnly ?",
    replacement: "false ?",
  },
  {
    name: "hostile: a founder ignores another cluster's report",
    file: "node/replace/founding.ts",
    text: "const reported = this.#report === undefined",
    replacement: "const reported = true",
  },
  {
    name: "hostile: a founder ignores its running peers",
    file: "node/replace/founding.ts",
    text: "[...reported.map(viewOf), ...probed]",
    replacement: "reported.map(viewOf)",
  },
  {
    name: "hostile: a newcomer goes back to an older report",
    file: "node/replace/founding.ts",
    text: " && isNewer(report, this.#report)",
    replacement: "",
  },
  {
    name: "hostile: a reporter believes an older report",
    file: "client/signed/next-report.ts",
    text: "Math.max(...sequences) + 1",
    replacement: "(shown?.sequence ?? 0) + 1",
  },
  {
    name: "hostile: a replayed report undoes a resize",
    file: "client/signed/next-report.ts",
    text: "const last = trustedReport(kept, shown);",
    replacement: "const last = shown ?? kept;",
  },
  {
    name: "hostile: a reporter takes the token from another cluster",
    file: "client/signed/report-cluster.ts",
    text: "clusterId !== cluster.clusterId",
    replacement: "false",
  },
  {
    name: "hostile: a reporter reads the members before the token",
    file: "client/signed/report-cluster.ts",
    text: "const state = await",
    replacement: "const cluster = await readCluster(); const state = await",
    also: [
      {
        file: "client/signed/report-cluster.ts",
        text: "    const cluster = await readCluster();\n",
        replacement: "",
      },
    ],
  },
  {
    name: "hostile: a lost token stays lost",
    file: "client/signed/report-cluster.ts",
    text: "await readIfKnown(token)",
    replacement: "await token.read()",
  },
  {
    name: "hostile: a reporter gives up after a refusal",
    file: "client/signed/keep-reporting.ts",
    text: "failures.add(error, now);",
    replacement: "if (error instanceof RefusedError) await new Promise(() => {});",
  },
  {
    name: "hostile: the service accepts an older report",
    file: "discovery/rules/signed/accept-message.ts",
    text: "!isNewer(report, last)",
    replacement: "false",
  },
  {
    name: "hostile: the secret goes to the service",
    file: "client/signed/signed-token.ts",
    text: 'query: "signed"',
    replacement: "query: this.key.reveal()",
  },
  {
    name: "hostile: the service's text is printed unchecked",
    file: "client/http/excerpt.ts",
    text: '.replaceAll(/\\p{C}/gu, "\\uFFFD")',
    replacement: "",
  },
];

export const HOSTILE_MUTANTS: readonly Mutant[] = BUGS.map((bug) => ({ ...bug, seedsMax: 1000 }));
