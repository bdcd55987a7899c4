/** Everything on a machine that outlasts a crash. */
import { type AgentState, EMPTY_STATE } from "#agent/rules/agent-state.ts";
import { openReportMemory, type ReportMemory } from "#agent/token/report-memory.ts";
import type { Data } from "./etcd/cluster.ts";

export class Volume {
  state: AgentState = EMPTY_STATE;
  data: Data | undefined;
  aside: readonly Data[] = [];
  staged: Data | undefined;
  nonce: string | undefined;
  memory: ReportMemory = openReportMemory("");
  /** Whether this volume is a copy, or has been copied. */
  hasTwin = false;

  /** All data on the volume, with the current data first. */
  get allData(): readonly Data[] {
    return this.data === undefined ? this.aside : [this.data, ...this.aside];
  }

  /** Forgets every report but this one. */
  resetMemory(report: ReportMemory["report"]): void {
    this.memory = openReportMemory("");
    void this.memory.keep(report);
  }

  copy(): Volume {
    const copy = new Volume();
    copy.state = this.state;
    copy.data = this.data && { ...this.data, isCopy: true };
    copy.staged = this.staged && { ...this.staged, isCopy: true };
    copy.aside = this.aside;
    copy.resetMemory(this.memory.report);
    copy.hasTwin = true;
    this.hasTwin = true;
    return copy;
  }
}
