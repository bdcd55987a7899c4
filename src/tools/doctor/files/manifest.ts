/** Finds members in Kubernetes manifests: kubeadm's static pod, or the pod template of a workload. */
import { join } from "node:path";
import { SERVICE_LINK_VARIABLE } from "#lib/flags/unknown-variables.ts";
import {
  dropHelperVariables,
  type InspectedLaunch,
  type Mount,
  parseContainerInvocation,
  resolveMountedPath,
  SAMPLE_ADDRESS,
} from "./launch.ts";
import { ANY_VARIABLE, lookUp, unknownValue } from "./unknown-value.ts";
import { getListAt, getMappingEntries, getTextAt, getTextsAt, getValueAt } from "./yaml-values.ts";

/** Returns the members that the manifests start. @throws RefusedError for a quote that is not closed. */
export function readManifests(path: string, documents: readonly unknown[]): readonly InspectedLaunch[] {
  const objects = documents.flatMap((document) =>
    getTextAt(document, "kind") === "List" ? getListAt(document, "items") : [document],
  );
  return objects.flatMap((object) => {
    const pod = getValueAt(object, "spec", "template", "spec") ?? getValueAt(object, "spec");
    return getListAt(pod, "containers").flatMap((container): InspectedLaunch[] => {
      const variables = readVariables(container, object, objects);
      const readWords = (key: string): string[] =>
        getTextsAt(container, key).map((word) => expand(word, variables));
      const invocation = parseContainerInvocation({
        image: getTextAt(container, "image"),
        entryPoint: readWords("command"),
        args: readWords("args"),
        environment: variables,
      });
      if (invocation === undefined) return [];
      const environment = dropHelperVariables(invocation.environment, JSON.stringify(container));
      const settings = [
        ...(invocation.joinArgv ?? invocation.argv),
        ...Object.entries(environment)
          .filter(([name]) => name.startsWith("ETCD_") || name === "QUORATE_DISCOVERY")
          .map(([, value]) => value),
      ].join(" ");
      const isTemplate = settings.includes(SAMPLE_ADDRESS);
      const isLocal =
        getTextAt(object, "kind") === "Pod" && getValueAt(pod, "hostNetwork") === true && !isTemplate;
      const { mounts, embedded } = readVolumes(container, pod, objects);
      const localPath = (file: string): string | undefined =>
        isLocal ? resolveMountedPath(mounts, getTextAt(container, "workingDir"), file) : undefined;
      return [
        {
          ...invocation,
          image: getTextAt(container, "image"),
          environment,
          origin: `${path}, container ${getTextAt(container, "name")}`,
          site: { network: isLocal ? "local" : "container", localPath, embedded, isTemplate },
          findings: [],
        },
      ];
    });
  });
}

/**
 * Expands `$(NAME)` as Kubernetes does, which leaves a reference to an undefined variable as it is. The variables that
 * Kubernetes defines for each Service have unknown values.
 */
function expand(text: string, variables: Readonly<Record<string, string>>): string {
  return text.replaceAll(/\$\$|\$\((\w+)\)/g, (all, name?: string) => {
    if (name === undefined) return "$";
    return (
      lookUp(variables, name) ??
      (SERVICE_LINK_VARIABLE.test(name) ? unknownValue(`Kubernetes sets ${name}`) : all)
    );
  });
}

function findConfigMapData(objects: readonly unknown[], reference: unknown): unknown {
  return getValueAt(
    objects.find(
      (each) =>
        getTextAt(each, "kind") === "ConfigMap" &&
        getTextAt(each, "metadata", "name") === getTextAt(reference, "name"),
    ),
    "data",
  );
}

/** Returns the variables of a workload's first pod. */
function readVariables(
  container: unknown,
  object: unknown,
  objects: readonly unknown[],
): Record<string, string> {
  const name = getTextAt(object, "metadata", "name") + (getTextAt(object, "kind") === "Pod" ? "" : "-0");
  const fields: Readonly<Record<string, string>> = {
    "metadata.name": name,
    "metadata.namespace": getTextAt(object, "metadata", "namespace") || "default",
    "status.podIP": SAMPLE_ADDRESS,
    "status.hostIP": SAMPLE_ADDRESS,
  };
  const variables: Record<string, string> = {};
  for (const source of getListAt(container, "envFrom")) {
    const data = findConfigMapData(objects, getValueAt(source, "configMapRef"));
    const from = getTextAt(source, "configMapRef", "name") || getTextAt(source, "secretRef", "name");
    if (data === undefined) variables[ANY_VARIABLE] = unknownValue(`envFrom takes variables from ${from}`);
    for (const [key, value] of getMappingEntries(data))
      variables[getTextAt(source, "prefix") + key] = getTextAt(value);
  }
  for (const entry of getListAt(container, "env")) {
    const from = getValueAt(entry, "valueFrom");
    const reference = getValueAt(from, "configMapKeyRef");
    const variable = getTextAt(entry, "name");
    const field = getTextAt(from, "fieldRef", "fieldPath");
    const unknown = unknownValue(`${variable} comes from ${field || `a ${getMappingEntries(from)[0]?.[0]}`}`);
    variables[variable] =
      from === undefined
        ? expand(getTextAt(entry, "value"), variables)
        : (fields[field] ??
          getTextAt(
            getValueAt(findConfigMapData(objects, reference), getTextAt(reference, "key")) ?? unknown,
          ));
  }
  return variables;
}

function readVolumes(
  container: unknown,
  pod: unknown,
  objects: readonly unknown[],
): { readonly mounts: readonly Mount[]; readonly embedded: ReadonlyMap<string, string> } {
  const embedded = new Map<string, string>();
  const mounts = getListAt(container, "volumeMounts").map((mount) => {
    const volume = getListAt(pod, "volumes").find(
      (each) => getTextAt(each, "name") === getTextAt(mount, "name"),
    );
    const source = getTextAt(volume, "hostPath", "path");
    const target = getTextAt(mount, "mountPath");
    const subPath = getTextAt(mount, "subPath");
    for (const [key, text] of getMappingEntries(findConfigMapData(objects, getValueAt(volume, "configMap"))))
      embedded.set(key === subPath ? target : join(target, key), getTextAt(text));
    return { source: source === "" ? undefined : join(source, subPath), target };
  });
  return { mounts, embedded };
}
