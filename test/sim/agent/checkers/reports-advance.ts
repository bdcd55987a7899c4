/** Neither the token nor a machine goes back to an older report, and only a recovered cluster takes the token over. */
import type { SignedTokenCalls } from "#agent/token/token-reader.ts";
import { isNewerReport, type Report } from "#discovery-api/signed/messages.ts";
import { type Entry, findEntry } from "../etcd/log.ts";
import type { Host } from "../host.ts";
import type { World } from "../world.ts";

const NAME = "reports-advance";

export function checkAcceptedReport(world: World, before: Report | undefined, after: Report): void {
  world.check(isNewerReport(after, before), NAME, "the token has an older report");
  const cluster = world.clusters.find(({ id }) => id === after.clusterId);
  if (
    cluster === undefined ||
    before?.clusterId !== cluster.id ||
    !world.service.isHonest ||
    world.attacker.hasStruck
  )
    return;
  const describe = ({ members }: Pick<Entry, "members">): string =>
    members.map(({ id, isLearner }) => `${id} ${isLearner}`).join();
  if (describe(before) === describe(after)) return;
  const latest = findEntry(cluster.committed, (entry) => describe(entry) === describe(after));
  world.check(
    latest !== undefined && findEntry(latest, (entry) => describe(entry) === describe(before)) !== undefined,
    NAME,
    "a newer report has older members",
  );
}

/**
 * Checks each report that a machine signs against the previous report that it signed, and against the report that was
 * on its disk when it started.
 */
export function watchReports(host: Host, token: SignedTokenCalls): SignedTokenCalls {
  const { world, name, volume } = host;
  const post = token.post.bind(token);
  let known: Report | undefined = volume.memory.report;
  token.post = async (message) => {
    if ("signature" in message || message.purpose !== "report") return post(message);
    const report = { ...message, token: token.key.token };
    const isRecovered = world.clusters.some(
      ({ id, recovery }) => id === report.clusterId && recovery !== undefined,
    );
    if (known !== undefined) {
      const order =
        report.generation - known.generation ||
        (report.resizedAt ?? 0) - (known.resizedAt ?? 0) ||
        report.sequence - known.sequence;
      world.check(order > 0, NAME, `${name} signs a report that is older than one it has seen`);
      const isRival =
        known.clusterId !== report.clusterId && volume.memory.report?.clusterId !== report.clusterId;
      world.check(!isRival || isRecovered, "one-reporter", `${name} takes the token from another cluster`);
    }
    const state = await post(message);
    if (state.report?.sequence === report.sequence && state.report.health?.time === report.health?.time)
      known = state.report;
    return state;
  };
  return token;
}
