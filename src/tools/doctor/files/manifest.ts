/** Finds members in Kubernetes manifests: kubeadm's static pod, or the pod template of a workload. */
import { join } from "node:path";
import { SERVICE_LINK_VARIABLE } from "#lib/flags/unknown-variables.ts";
import {
  containerInvocation,
  type Launch,
  type Mount,
  mountedPath,
  SAMPLE_ADDRESS,
  withoutHelpers,
} from "./launch.ts";
import { ANY_VARIABLE, lookUp, unknownValue } from "./unknown-value.ts";
import { entriesOf, listAt, textAt, textsAt, valueAt } from "./yaml-values.ts";

/** Returns the members that the manifests start. @throws RefusedError for a quote that is not closed. */
export function readManifests(path: string, documents: readonly unknown[]): readonly Launch[] {
  const objects = documents.flatMap((document) =>
    textAt(document, "kind") === "List" ? listAt(document, "items") : [document],
  );
  return objects.flatMap((object) => {
    const pod = valueAt(object, "spec", "template", "spec") ?? valueAt(object, "spec");
    return listAt(pod, "containers").flatMap((container): Launch[] => {
      const variables = variablesOf(container, object, objects);
      const wordsAt = (key: string): string[] =>
        textsAt(container, key).map((word) => expand(word, variables));
      const invocation = containerInvocation({
        image: textAt(container, "image"),
        entryPoint: wordsAt("command"),
        args: wordsAt("args"),
        environment: variables,
      });
      if (invocation === undefined) return [];
      const environment = withoutHelpers(invocation.environment, JSON.stringify(container));
      const settings = [
        ...(invocation.joinArgv ?? invocation.argv),
        ...Object.entries(environment)
          .filter(([name]) => name.startsWith("ETCD_") || name === "QUORATE_DISCOVERY")
          .map(([, value]) => value),
      ].join(" ");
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
    const from = textAt(source, "configMapRef", "name") || textAt(source, "secretRef", "name");
    if (data === undefined) variables[ANY_VARIABLE] = unknownValue(`envFrom takes variables from ${from}`);
    for (const [key, value] of entriesOf(data)) variables[textAt(source, "prefix") + key] = textAt(value);
  }
  for (const entry of listAt(container, "env")) {
    const from = valueAt(entry, "valueFrom");
    const reference = valueAt(from, "configMapKeyRef");
    const variable = textAt(entry, "name");
    const field = textAt(from, "fieldRef", "fieldPath");
    const unknown = unknownValue(`${variable} comes from ${field || `a ${entriesOf(from)[0]?.[0]}`}`);
    variables[variable] =
      from === undefined
        ? expand(textAt(entry, "value"), variables)
        : (fields[field] ??
          textAt(valueAt(configMap(objects, reference), textAt(reference, "key")) ?? unknown));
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
    const source = textAt(volume, "hostPath", "path");
    const target = textAt(mount, "mountPath");
    const subPath = textAt(mount, "subPath");
    for (const [key, text] of entriesOf(configMap(objects, valueAt(volume, "configMap"))))
      embedded.set(key === subPath ? target : join(target, key), textAt(text));
    return { source: source === "" ? undefined : join(source, subPath), target };
  });
  return { mounts, embedded };
}
