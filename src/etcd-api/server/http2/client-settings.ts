/** Parses and validates a client's SETTINGS frame. Pure. Source: RFC 9113 §6.5. */
import { ConnectionError, FRAME_BYTES_MAX, Http2ErrorCode, Setting, WINDOW_MAX } from "./http2.ts";

const SETTING_BYTES = 6;
const LARGEST_FRAME_BYTES_MAX = 0xff_ffff;

/** The settings that matter to a server without push. If a frame repeats a setting, the last value wins. */
interface ClientSettings {
  headerTableSize?: number;
  initialWindowSize?: number;
  maxFrameSize?: number;
}

/** Parses the payload of a SETTINGS frame. @throws ConnectionError */
export function readSettings(payload: Uint8Array): ClientSettings {
  if (payload.length % SETTING_BYTES !== 0) {
    throw new ConnectionError(Http2ErrorCode.frameSizeError, `SETTINGS of ${payload.length} bytes`);
  }
  const settings: ClientSettings = {};
  const view = new DataView(payload.buffer, payload.byteOffset, payload.length);
  for (let at = 0; at < payload.length; at += SETTING_BYTES) {
    const value = view.getUint32(at + 2);
    switch (view.getUint16(at)) {
      case Setting.headerTableSize:
        settings.headerTableSize = value;
        break;
      case Setting.enablePush:
        if (value > 1) throw invalidSettingError("SETTINGS_ENABLE_PUSH", value);
        break;
      case Setting.initialWindowSize:
        if (value > WINDOW_MAX) {
          throw new ConnectionError(
            Http2ErrorCode.flowControlError,
            `SETTINGS_INITIAL_WINDOW_SIZE is ${value}`,
          );
        }
        settings.initialWindowSize = value;
        break;
      case Setting.maxFrameSize:
        if (value < FRAME_BYTES_MAX || value > LARGEST_FRAME_BYTES_MAX) {
          throw invalidSettingError("SETTINGS_MAX_FRAME_SIZE", value);
        }
        settings.maxFrameSize = value;
        break;
      default:
      // Other settings are irrelevant here or belong to extensions.
    }
  }
  return settings;
}

function invalidSettingError(name: string, value: number): ConnectionError {
  return new ConnectionError(Http2ErrorCode.protocolError, `${name} is ${value}`);
}
