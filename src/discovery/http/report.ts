/** Serves `POST /TOKEN?report` and `POST /TOKEN?resize=N`. */
import { SIGNATURE_HEADER } from "#wire/report/report.ts";
import { isSignedBy } from "#wire/report/report-key.ts";
import type { Token } from "../rules/cluster.ts";
import { refuse } from "../rules/refusal.ts";
import { parseReport } from "../rules/reports/parse-report.ts";
import type { Changed } from "../service/discovery-port.ts";
import type { HttpContext } from "./context.ts";
import { credentialsOf } from "./credentials.ts";
import { bodyText, queryOf, quote } from "./parameters.ts";
import type { HttpServices } from "./services.ts";
import { answerStatus } from "./status.ts";
import { V2Refusal } from "./v2-error.ts";

/** A longer report is as costly to parse as a request for a token, so it counts for `--rate-limit` even if refused. */
const SMALL_REPORT_LENGTH_MAX = 4096;

export async function answerReportOrResize(
  services: HttpServices,
  c: HttpContext,
  token: Token,
): Promise<Response> {
  const size = queryOf(c).get("resize");
  const { cluster, index } = await (size === null
    ? report(services, c, token)
    : resize(services, c, token, size));
  return answerStatus(services, cluster, index);
}

async function report(services: HttpServices, c: HttpContext, token: Token): Promise<Changed> {
  const body = await bodyText(c);
  if (body.length > SMALL_REPORT_LENGTH_MAX)
    services.rateLimit.admit(services.clients.addressOf(c), "large reports");
  const parsed = parseReport(body);
  if (!isSignedBy(parsed.publicKey, body, c.req.header(SIGNATURE_HEADER) ?? ""))
    refuse(
      "report_unproven",
      `the ${SIGNATURE_HEADER} header does not match the body and its public_key; use \`quorate discover --report\``,
    );
  return services.discovery.report(token, parsed, services.access.reporter(credentialsOf(services, c)));
}

function resize(services: HttpServices, c: HttpContext, token: Token, size: string): Promise<Changed> {
  if (!/^\d{1,9}$/.test(size))
    throw new V2Refusal("invalidField", `resize is ${quote(size)}; expected a size such as 5`);
  return services.discovery.resize(token, Number(size), services.access.resizer(credentialsOf(services, c)));
}
