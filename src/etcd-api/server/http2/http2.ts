/** HTTP/2 constants and the connection error. Pure. Source: RFC 9113 §4, §6, §7. */

export const FrameType = {
  data: 0,
  headers: 1,
  priority: 2,
  rstStream: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

/** A bit's meaning depends on the frame type: `ack` is for SETTINGS and PING, and `endStream` for DATA and HEADERS. */
export const FrameFlag = {
  endStream: 0x1,
  ack: 0x1,
  endHeaders: 0x4,
  padded: 0x8,
  priority: 0x20,
} as const;

export const Setting = {
  headerTableSize: 1,
  enablePush: 2,
  maxConcurrentStreams: 3,
  initialWindowSize: 4,
  maxFrameSize: 5,
  maxHeaderListSize: 6,
} as const;

export const Http2ErrorCode = {
  noError: 0,
  protocolError: 1,
  flowControlError: 3,
  settingsTimeout: 4,
  streamClosed: 5,
  frameSizeError: 6,
  refusedStream: 7,
  cancel: 8,
  compressionError: 9,
  enhanceYourCalm: 11,
} as const;
export type Http2ErrorCode = (typeof Http2ErrorCode)[keyof typeof Http2ErrorCode];

export const FRAME_HEADER_BYTES = 9;
/** The largest frame payload until the peer allows more. */
export const FRAME_BYTES_MAX = 16_384;
/** The initial flow-control window of a connection and of each stream, in bytes. */
export const INITIAL_WINDOW = 65_535;
/** The largest flow-control window, in bytes (RFC 9113 §6.9.1). */
export const WINDOW_MAX = 0x7fff_ffff;
export const STREAM_ID_MAX = 0x7fff_ffff;
/** The default size of the HPACK dynamic table. */
export const HEADER_TABLE_BYTES = 4_096;

/** The bytes that a client sends before its first frame (RFC 9113 §3.4). */
export const PREFACE = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/** The client broke the protocol in a way that ends its connection (RFC 9113 §5.4.1). */
export class ConnectionError extends Error {
  readonly code: Http2ErrorCode;

  /** @param message The debug data of the GOAWAY frame. */
  constructor(code: Http2ErrorCode, message: string) {
    super(message);
    this.name = "ConnectionError";
    this.code = code;
  }
}
