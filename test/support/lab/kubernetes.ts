/** Kubernetes' control plane: the API server, and the controllers that create pods. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Found, findProgram, requireBoth } from "./binaries.ts";
import { eventually, SLOW_POLL_MS } from "./eventually.ts";
import type { Lab, Place } from "./lab.ts";

const SERVER = "https://127.0.0.1:6443";
const TOKEN = "secret";

export interface Kubernetes {
  readonly apiServer: string;
  readonly controllerManager: string;
  readonly kubectl: string;
}

function find(): Found<Kubernetes> {
  const servers = requireBoth(findProgram("kube-apiserver"), findProgram("kube-controller-manager"));
  const all = requireBoth(servers, findProgram("kubectl"));
  if (all.type === "missing") return all;
  const [[apiServer, controllerManager], kubectl] = all.value;
  return { type: "found", value: { apiServer, controllerManager, kubectl } };
}

export const kubernetes = find();

/**
 * Starts the API server and the controllers.
 * @param place A separate network, since Kubernetes uses its default ports.
 * @param store The members' client URLs.
 * @param serverFlags More flags for the API server, which override the usual ones.
 * @param controllers The value of the controller manager's `--controllers`.
 * @returns a function that runs `kubectl` as an administrator and requires success.
 */
export async function startKubernetes(
  lab: Lab,
  programs: Kubernetes,
  place: Place,
  store: readonly string[],
  serverFlags: readonly string[] = [],
  controllers = "statefulset-controller,deployment-controller,replicaset-controller",
): Promise<(...args: readonly string[]) => Promise<string>> {
  const file = (name: string): string => join(lab.dir, name);
  await lab.ok("openssl", [
    "ecparam",
    "-name",
    "prime256v1",
    "-genkey",
    "-noout",
    "-out",
    file("accounts.key"),
  ]);
  writeFileSync(file("tokens.csv"), `${TOKEN},admin,1,system:masters\n`);
  const admin = {
    clusters: [{ name: "lab", cluster: { server: SERVER, "insecure-skip-tls-verify": true } }],
    users: [{ name: "admin", user: { token: TOKEN } }],
    contexts: [{ name: "lab", context: { cluster: "lab", user: "admin" } }],
    "current-context": "lab",
  };
  writeFileSync(file("admin.conf"), JSON.stringify(admin));

  const accounts = [
    `--service-account-key-file=${file("accounts.key")}`,
    `--service-account-signing-key-file=${file("accounts.key")}`,
    "--service-account-issuer=https://kubernetes.default.svc",
    // Otherwise pods would wait for their service account.
    "--disable-admission-plugins=ServiceAccount",
  ];
  const flags = [
    `--etcd-servers=${store.join(",")}`,
    `--token-auth-file=${file("tokens.csv")}`,
    `--cert-dir=${file("apiserver")}`,
    "--bind-address=127.0.0.1",
    "--advertise-address=127.0.0.1",
    "--service-cluster-ip-range=10.0.0.0/24",
    "--authorization-mode=RBAC",
    ...serverFlags,
  ];
  lab.start("kube-apiserver", programs.apiServer, [...accounts, ...flags], { place });
  const kubectl = async (...args: readonly string[]): Promise<string> =>
    lab.ok(programs.kubectl, ["--kubeconfig", file("admin.conf"), ...args], { place });
  await eventually("the API server is ready", () => kubectl("get", "--raw", "/readyz"), SLOW_POLL_MS);

  const own = ["--kubeconfig", file("admin.conf"), `--controllers=${controllers}`, "--leader-elect=false"];
  lab.start("kube-controller-manager", programs.controllerManager, own, { place });
  return kubectl;
}
