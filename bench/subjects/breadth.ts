/** Times many features briefly, each beside the peer that a user would pick instead, to find where quorate is slowest. */
import { Group } from "../breadth/group.ts";
import { compareClient } from "../breadth/groups/client.ts";
import { compareCommands } from "../breadth/groups/commands.ts";
import { compareDns } from "../breadth/groups/dns.ts";
import { compareFollowing } from "../breadth/groups/follow.ts";
import { compareIdle } from "../breadth/groups/idle.ts";
import { compareLarge } from "../breadth/groups/large.ts";
import { compareNode } from "../breadth/groups/node.ts";
import { compareProxy } from "../breadth/groups/proxy.ts";
import { compareSecure } from "../breadth/groups/secure.ts";
import { compareService } from "../breadth/groups/service.ts";
import { compareStarts } from "../breadth/groups/start.ts";
import type { Report } from "../report.ts";
import type { Run } from "../run.ts";

const GROUPS = [
  ["service", "Bootstraps with both protocols and both stores", compareService],
  ["dns", "DNS answers and zone transfers", compareDns],
  ["follow", "Following clusters", compareFollowing],
  ["client", "DiscoveryClient", compareClient],
  ["node", "Requests to a node", compareNode],
  ["secure", "A node with TLS and users", compareSecure],
  ["large", "Reads of whole keyspaces", compareLarge],
  ["proxy", "Requests through a proxy", compareProxy],
  ["commands", "Commands", compareCommands],
  ["start", "Starts", compareStarts],
  ["idle", "Idle servers", compareIdle],
] as const;

/** Nothing is pinned, because both quorate and its peers spread large jobs and their starts over several cores. */
export const BREADTH_SUBJECTS = Object.fromEntries(
  GROUPS.map(([name, heading, compareRows]) => {
    const measure = async (run: Run): Promise<Report> => {
      const group = new Group(run, name);
      await compareRows(group);
      return group.report;
    };
    return [`breadth/${name}`, { heading: `${heading}, briefly`, measure, needsAllCores: true }];
  }),
);
