/** Finds members in Kubernetes manifests: kubeadm's static pod, or the pod template of a workload. */
import { join } from "node:path";
import {
  containerCommand,
  imageDefaults,
  invocationOf,
  type Launch,
  type Mount,
  mountedPath,
  notUnderstood,
  SAMPLE_ADDRESS,
  withoutHelpers,
} from "./launch.ts";
import { entriesOf, listAt, textAt, textsAt, valueAt } from "./yaml-values.ts";

/** Marks a value that only the cluster knows. */
const UNKNOWN = "\0";

/** @throws RefusedError if a member's settings are not in the file. */
export function readManifests(path: string, documents: readonly unknown[]): readonly Launch[] {
  const objects = documents.flatMap((document) =>
    textAt(document, "kind") === "List" ? listAt(document, "items") : [document],
  );
  return objects.flatMap((object) => {
    const pod = valueAt(object, "spec", "template", "spec") ?? valueAt(object, "spec");
    return listAt(pod, "containers").flatMap((container): Launch[] => {
      const variables = variablesOf(container, object, objects);
      const command = containerCommand(
        textAt(container, "image"),
        textsAt(container, "command"),
        textsAt(container, "args"),
      );
      const invocation = invocationOf(
        command.map((word) => expand(word, variables)),
        { ...imageDefaults(textAt(container, "image"), command), ...variables },
      );
      if (invocation === undefined) return [];
      const environment = withoutHelpers(invocation.environment, JSON.stringify(container));
      const settings = [
        ...(invocation.joinArgv ?? invocation.argv),
        ...Object.entries(environment)
          .filter(([name]) => name.startsWith("ETCD_") || name === "QUORATE_DISCOVERY")
          .map(([, value]) => value),
      ].join(" ");
      if (settings.includes(UNKNOWN))
        throw notUnderstood(
          "some settings come from a Secret, a ConfigMap or a field that is not in this file",
        );
      const isTemplate = settings.includes(SAMPLE_ADDRESS);
      const isLocal = textAt(object, "kind") === "Pod" && valueAt(pod, "hostNetwork") === true && !isTemplate;
      const { mounts, embedded } = volumesOf(container, pod, objects);
      const localPath = (file: string): string | undefined =>
        isLocal ? mountedPath(mounts, textAt(container, "workingDir"), file) : undefined;
      return [
        {
          ...invocation,
          image: textAt(container, "image"),
          environment,
          origin: `${path}, container ${textAt(container, "name")}`,
          site: { network: isLocal ? "local" : "container", localPath, embedded, isTemplate },
          findings: [],
        },
      ];
    });
  });
}

/** Kubernetes leaves a reference to an undefined variable as it is. */
function expand(text: string, variables: Readonly<Record<string, string>>): string {
  return text.replaceAll(/\$\$|\$\((\w+)\)/g, (all, name?: string) =>
    name === undefined ? "$" : (variables[name] ?? all),
  );
}

function configMap(objects: readonly unknown[], reference: unknown): unknown {
  return valueAt(
    objects.find(
      (each) =>
        textAt(each, "kind") === "ConfigMap" &&
        textAt(each, "metadata", "name") === textAt(reference, "name"),
    ),
    "data",
  );
}

/** Returns the variables of a workload's first pod. */
function variablesOf(
  container: unknown,
  object: unknown,
  objects: readonly unknown[],
): Record<string, string> {
  const name = textAt(object, "metadata", "name") + (textAt(object, "kind") === "Pod" ? "" : "-0");
  const fields: Readonly<Record<string, string>> = {
    "metadata.name": name,
    "metadata.namespace": textAt(object, "metadata", "namespace") || "default",
    "status.podIP": SAMPLE_ADDRESS,
    "status.hostIP": SAMPLE_ADDRESS,
  };
  const variables: Record<string, string> = {};
  for (const source of listAt(container, "envFrom")) {
    const data = configMap(objects, valueAt(source, "configMapRef"));
    // A source that is not in the file may set any variable.
    if (data === undefined) variables["ETCD_*"] = UNKNOWN;
    for (const [key, value] of entriesOf(data)) variables[textAt(source, "prefix") + key] = textAt(value);
  }
  for (const entry of listAt(container, "env")) {
    const from = valueAt(entry, "valueFrom");
    const reference = valueAt(from, "configMapKeyRef");
    variables[textAt(entry, "name")] =
      from === undefined
        ? expand(textAt(entry, "value"), variables)
        : (fields[textAt(from, "fieldRef", "fieldPath")] ??
          textAt(valueAt(configMap(objects, reference), textAt(reference, "key")) ?? UNKNOWN));
  }
  return variables;
}

function volumesOf(
  container: unknown,
  pod: unknown,
  objects: readonly unknown[],
): { readonly mounts: readonly Mount[]; readonly embedded: ReadonlyMap<string, string> } {
  const embedded = new Map<string, string>();
  const mounts = listAt(container, "volumeMounts").map((mount) => {
    const volume = listAt(pod, "volumes").find((each) => textAt(each, "name") === textAt(mount, "name"));
    const [source, target, subPath] = [
      textAt(volume, "hostPath", "path"),
      textAt(mount, "mountPath"),
      textAt(mount, "subPath"),
    ];
    for (const [key, text] of entriesOf(configMap(objects, valueAt(volume, "configMap"))))
      embedded.set(key === subPath ? target : join(target, key), textAt(text));
    return { source: source === "" ? undefined : join(source, subPath), target };
  });
  return { mounts, embedded };
}
