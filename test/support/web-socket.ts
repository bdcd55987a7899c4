/** A WebSocket client that records the messages it receives. */
import { once } from "node:events";
import { type ClientOptions, WebSocket } from "ws";

export interface WebSocketClient {
  readonly socket: WebSocket;
  /** Waits for at least `count` messages, and returns all messages so far. */
  readonly waitForMessages: (count: number) => Promise<readonly string[]>;
  /** Resolves with the close code. */
  readonly closed: Promise<number>;
}

export interface ConnectOptions extends ClientOptions {
  readonly protocols?: readonly string[];
}

/** Connects to a URL such as `ws://127.0.0.1:2379/v3/watch`. */
export async function connectWebSocket(url: string, options: ConnectOptions = {}): Promise<WebSocketClient> {
  const { protocols = [], ...rest } = options;
  const socket = new WebSocket(url, [...protocols], rest);
  const messages: string[] = [];
  socket.on("message", (message: Buffer) => messages.push(message.toString()));
  const closed = once(socket, "close").then(([code]) => code as number);
  await once(socket, "open");
  const waitForMessages = async (count: number): Promise<readonly string[]> => {
    while (messages.length < count) await once(socket, "message");
    return messages;
  };
  return { socket, waitForMessages, closed };
}
