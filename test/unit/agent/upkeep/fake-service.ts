/** A signed token whose service the test controls. */
import { type Verified, type VerifiedState, verifyAs } from "#discovery-api/client/signed/verify-state.ts";
import { type Envelope, isNewerReport, type Report } from "#discovery-api/signed/messages.ts";
import { TokenKey, type Unsigned } from "#discovery-api/signed/token-key.ts";
import { RefusedError } from "#lib/errors.ts";

export class FakeService {
  readonly key = new TokenKey();
  readonly accepted: Verified<Report>[] = [];
  /** Set this to undefined to make the token unknown to the service. */
  report: Verified<Report> | undefined;
  failure: Error | undefined;
  postFailure: Error | undefined;
  isReportDue = false;
  retryAfterMs = 0;
  reads = 0;

  read(): Promise<VerifiedState> {
    this.reads++;
    const { report, isReportDue, failure } = this;
    if (failure !== undefined || report === undefined)
      return Promise.reject(failure ?? new RefusedError("token_unknown", "unknown"));
    return Promise.resolve({ descriptor: undefined, registrations: [], report, isReportDue });
  }

  post(message: Unsigned | Envelope): Promise<VerifiedState> {
    const report = verifyAs("report", this.key.token, "key" in message ? message : this.key.sign(message));
    if (this.postFailure !== undefined || !isNewerReport(report, this.report))
      return Promise.reject(this.postFailure ?? new RefusedError("report_stale", "stale"));
    this.accepted.push(report);
    this.report = report;
    this.isReportDue = false;
    return Promise.resolve({ descriptor: undefined, registrations: [], report });
  }

  checkClock(): void {}
}
