/**
 * Controls a running cluster from a second terminal, with HTTP over a Unix socket in its folder: `POST /kill/infra1`.
 */
import { once } from "node:events";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import { dirname, relative, resolve } from "node:path";
import { text } from "node:stream/consumers";
import { EnvironmentError, getErrorMessage, RefusedError, UsageError } from "#lib/errors.ts";
import { connectToSocketFile, isSocketPathTooLong, shortenSocketPath } from "#lib/files/socket-file.ts";
import { listen } from "#net/server/listen.ts";
import { ClusterFolder } from "./folder.ts";
import { TIMEOUT_MS } from "./local-supervisor.ts";

export const DEFAULT_FOLDER = "./quorate-up";
/**
 * Tells `up kill` inside `--exec` where its cluster is. It lacks the prefix `QUORATE_`, because every such variable
 * must belong to a flag.
 */
export const FOLDER_VARIABLE = "QUORATEUP_DIR";

/** `status` takes no name, and returns a `LocalVerdict` as JSON. */
const REQUESTS = ["kill", "pause", "resume", "start", "destroy", "status"] as const;

export type ControlRequest = (typeof REQUESTS)[number];
export type ControlAction = Exclude<ControlRequest, "status">;

/** Longer than the cluster's own timeout, so that the user gets the cluster's more detailed error. */
const REQUEST_TIMEOUT_MS = TIMEOUT_MS + 10_000;

/**
 * Checks that the control socket can be opened at this path.
 * @throws EnvironmentError folder_in_use if another process serves the socket; folder if the path is too long.
 */
export async function checkNotRunning(path: string): Promise<void> {
  if (isSocketPathTooLong(path)) {
    throw new EnvironmentError("folder", `the socket path ${path} is too long`, {
      advice: "choose a shorter --data-dir or TMPDIR",
    });
  }
  if (await isServed(path)) {
    throw new EnvironmentError("folder_in_use", `another \`quorate up\` is running in ${dirname(path)}`, {
      advice: "stop it, or choose another --data-dir",
    });
  }
}

/** Serves control requests, and returns a function that closes the socket. */
export async function serveControlSocket(
  path: string,
  perform: (action: ControlRequest, name: string) => Promise<string>,
): Promise<() => void> {
  const respond = async (url: string, response: ServerResponse): Promise<void> => {
    const [, given = "", name = ""] = url.split("/");
    const action = REQUESTS.find((known) => known === given);
    try {
      if (action === undefined) throw new RefusedError("no_such_order", `unknown action ${given}`);
      response.end(await perform(action, decodeURIComponent(name)));
    } catch (error) {
      response.writeHead(409).end(getErrorMessage(error));
    }
  };
  const server = createServer(({ url = "" }, response) => void respond(url, response));
  const short = shortenSocketPath(path);
  await listen(server, { address: { path: short.path }, namedBy: path }).catch((error: unknown) => {
    short.release();
    throw error;
  });
  return () => {
    server.close(short.release);
    server.closeAllConnections();
  };
}

/**
 * Returns the folder that a request goes to. Without `--data-dir`, that is the folder of the enclosing `up --exec`, or
 * the default folder if its cluster is running, or else that of the only temporary cluster that was started from the
 * working directory.
 * @throws UsageError if there are several.
 */
export async function locateFolder(dataDir: string): Promise<ClusterFolder> {
  const named = dataDir || process.env[FOLDER_VARIABLE];
  if (named) return new ClusterFolder(shortenPath(named));
  const usual = new ClusterFolder(shortenPath(DEFAULT_FOLDER));
  if (await isServed(usual.socket)) return usual;
  const running: ClusterFolder[] = [];
  for (const folder of ClusterFolder.listTemporary()) if (await isServed(folder.socket)) running.push(folder);
  if (running.length <= 1) return running[0] ?? usual;
  const paths = running.map(({ path }) => path).join(", ");
  throw new UsageError("several clusters are running here", { advice: `set --data-dir to one of ${paths}` });
}

/**
 * Sends an action to a running cluster, and returns a description of the result.
 * @throws RefusedError refused_order; EnvironmentError not_running, timeout.
 */
export async function sendControlRequest(path: string, action: ControlRequest, name = ""): Promise<string> {
  let response: IncomingMessage;
  let body: string;
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
  try {
    const socket = await connectToSocketFile(path);
    const sent = request({
      createConnection: () => socket,
      method: "POST",
      path: `/${action}/${encodeURIComponent(name)}`,
      signal,
    });
    [response] = (await once(sent.end(), "response")) as [IncomingMessage];
    body = await text(response);
  } catch (cause) {
    if (signal.aborted)
      throw new EnvironmentError(
        "timeout",
        `the \`quorate up\` in ${dirname(path)} did not ${action === "status" ? "respond" : `${action} ${name}`} within ${REQUEST_TIMEOUT_MS / 1000} s`,
        { advice: "check its terminal, because it may be suspended", cause },
      );
    throw new EnvironmentError("not_running", `no \`quorate up\` is running in ${dirname(path)}`, {
      advice: "set --data-dir to the directory of the running cluster",
      cause,
    });
  }
  if (response.statusCode !== 200) throw new RefusedError("refused_order", body);
  return body;
}

/** Whether a `quorate up` serves this socket. */
export async function isServed(path: string): Promise<boolean> {
  const socket = await connectToSocketFile(path).catch(() => undefined);
  socket?.destroy();
  return socket !== undefined;
}

/** Prefers a relative path, which reads better and fits the length limit of a socket's path. */
export function shortenPath(path: string): string {
  const fromHere = relative("", path) || ".";
  return fromHere.startsWith("..") ? resolve(path) : fromHere;
}
