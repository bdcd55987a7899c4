/** Generates the method table: one constant per service. */
import type protobuf from "protobufjs";
import { getFullName } from "./files.ts";

/** Generates the type and the value of one property of a service's constant. */
function generateMethod(service: protobuf.Service, method: protobuf.Method): { type: string; value: string } {
  const { resolvedRequestType: request, resolvedResponseType: response } = method;
  if (request === null || response === null) throw new Error(`${method.fullName} is not resolved`);
  if (method.requestStream && !method.responseStream)
    throw new Error(`${method.fullName}: client streams are not supported`);
  const type = method.requestStream ? "bidi_stream" : method.responseStream ? "server_stream" : "unary";
  const level: unknown = method.getOption("idempotency_level");
  const properties = [
    `path: "/${getFullName(service)}/${method.name}"`,
    `type: "${type}"`,
    `requestName: "${getFullName(request)}"`,
    `responseName: "${getFullName(response)}"`,
    `isRepeatable: ${level === "NO_SIDE_EFFECTS" || level === "IDEMPOTENT"}`,
    `encodeRequest: encode${request.name}`,
    `decodeRequest: decode${request.name}`,
    `encodeResponse: encode${response.name}`,
    `decodeResponse: decode${response.name}`,
  ];
  return {
    type: `  readonly ${method.name}: RpcMethod<${request.name}, ${response.name}, "${type}">;\n`,
    value: `  ${method.name}: {\n${properties.map((property) => `    ${property},\n`).join("")}  },\n`,
  };
}

/** Generates a service's constant. It goes next to the codecs, so that using one service does not load the others. */
export function generateService(service: protobuf.Service): string {
  const methods = service.methodsArray.map((method) => generateMethod(service, method));
  const types = methods.map(({ type }) => type).join("");
  const values = methods.map(({ value }) => value).join("");
  return `\nexport const ${service.name}: {\n${types}} = {\n${values}};\n`;
}
