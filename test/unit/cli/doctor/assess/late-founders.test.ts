import { expect, test } from "vitest";
import { reconcileLateFounders } from "#cli/doctor/assess/late-founders.ts";
import { type ReportSection, warning } from "#cli/doctor/finding.ts";

const B = { name: "b", hasStarted: true, answers: true };
const JOINED = '"b" has already joined this complete cluster';

test.for<[string, ReportSection["members"], string, RegExp]>([
  ["is dropped once it runs", [B], JOINED, /^$/],
  ["is dropped once it has been removed", [], JOINED, /^$/],
  ["stays while it is down", [{ ...B, answers: false }], JOINED, /^old$/],
  ["stays if no peer answers", undefined, JOINED, /^old$/],
  ["stays if another machine has used its name", [B], 'the name "b" is taken', /^old$/],
  [
    "leads to its flags while it has never started",
    [{ ...B, hasStarted: false, answers: false }],
    JOINED,
    /with the flags/,
  ],
])("a founder's rejection %s", ([, members, reason, fix]) => {
  const findings = [
    warning("registration_refused", `the service rejected b from ::1 at noon: ${reason}`, "old"),
  ];
  const [token] = reconcileLateFounders([
    { name: "token", seen: "", findings, registered: [{ name: "b", urls: [], role: "voter" }] },
    { name: "peers", seen: "", findings: [], members },
  ]);
  expect(token?.findings.map((finding) => finding.fix).join()).toMatch(fix);
});
