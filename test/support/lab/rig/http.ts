/** An HTTP client for load. Unlike `fetch`, it needs little CPU time, and can choose its address and certificate. */
import http, { type IncomingHttpHeaders } from "node:http";
import https, { type RequestOptions } from "node:https";
import { text } from "node:stream/consumers";

export const FORM = { "Content-Type": "application/x-www-form-urlencoded" };

export interface HttpResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

/**
 * Sends a request, and reads the whole response.
 * @throws Error if the connection fails or ends within the response.
 */
export function sendRequest(
  url: string,
  options: RequestOptions = {},
  body: string | Buffer = "",
): Promise<HttpResponse> {
  return new Promise((resolve, reject) => {
    const request = (url.startsWith("https:") ? https : http).request(url, options, (response) => {
      const { statusCode: status = 0, headers } = response;
      text(response).then((read) => resolve({ status, headers, body: read }), reject);
    });
    request.on("error", reject).end(body);
  });
}
