/**
 * What services and messages this server knows (grpc.reflection), for grpcurl and its like. Source:
 * github.com/grpc/grpc `doc/server-reflection.md`; grpc-go `reflection/internal/serverreflection.go`.
 */
import { bidiStream, type Method, type Methods, type ServerStream } from "../../../wire/grpc/service.ts";
import type { FileDescriptor } from "../../../wire/proto/descriptor.ts";
import { FILES } from "../../../wire/proto/gen/file-descriptors.ts";
import {
  decodeServerReflectionRequest,
  encodeServerReflectionResponse,
  newErrorResponse,
  newExtensionNumberResponse,
  newFileDescriptorResponse,
  newListServiceResponse,
  newServerReflectionResponse,
  newServiceResponse,
  type ServerReflectionRequest,
  type ServerReflectionResponse,
} from "../../../wire/proto/gen/reflection.ts";
import { Code } from "../../../wire/proto/rpc-error.ts";

/** Both versions are the same on the wire. */
const PATHS = [
  "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
  "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
];

/** The methods of reflection. @param methods All others of the server. */
export function reflectionMethods(methods: Methods): Map<string, Method> {
  const services = [...methods.keys(), ...PATHS].map((path) => path.split("/")[1] ?? "");
  const served = [...new Set(services)].toSorted();
  const method = bidiStream(
    decodeServerReflectionRequest,
    encodeServerReflectionResponse,
    (stream: ServerStream<ServerReflectionRequest, ServerReflectionResponse>) => {
      stream.onMessage((request) => {
        const { host: validHost } = request;
        const answer = answerTo(request, served);
        if (!stream.write({ ...newServerReflectionResponse(answer), validHost, originalRequest: request }))
          stream.pause();
      });
      stream.onDrain(() => stream.resume());
      stream.onEnd(() => stream.end());
    },
  );
  return new Map(PATHS.map((path) => [path, method]));
}

type Answer = Partial<ServerReflectionResponse>;

function answerTo(request: ServerReflectionRequest, services: readonly string[]): Answer {
  const { fileByFilename, fileContainingSymbol, allExtensionNumbersOfType, fileContainingExtension } =
    request;
  if (request.listServices !== undefined) {
    const service = services.map((name) => newServiceResponse({ name }));
    return { listServicesResponse: newListServiceResponse({ service }) };
  }
  if (fileByFilename !== undefined) return filesAnswer(BY_NAME.get(fileByFilename), `file ${fileByFilename}`);
  if (fileContainingSymbol !== undefined)
    return filesAnswer(BY_SYMBOL.get(fileContainingSymbol), `symbol ${fileContainingSymbol}`);
  if (allExtensionNumbersOfType !== undefined) {
    if (!BY_SYMBOL.has(allExtensionNumbersOfType)) return notFound(`type ${allExtensionNumbersOfType}`);
    // None of our messages has any.
    const baseTypeName = allExtensionNumbersOfType;
    return { allExtensionNumbersResponse: newExtensionNumberResponse({ baseTypeName }) };
  }
  if (fileContainingExtension !== undefined) {
    const { containingType, extensionNumber } = fileContainingExtension;
    return notFound(`extension ${extensionNumber} of ${containingType}`);
  }
  return {
    errorResponse: newErrorResponse({ errorCode: Code.invalidArgument, errorMessage: "nothing is asked" }),
  };
}

const notFound = (what: string): Answer => ({
  errorResponse: newErrorResponse({ errorCode: Code.notFound, errorMessage: `there is no ${what}` }),
});

/** A file, and all that it needs: what it needs comes behind it. */
function filesAnswer(file: FileDescriptor | undefined, what: string): Answer {
  if (file === undefined) return notFound(what);
  const files = new Set([file]);
  for (const { dependencies } of files) {
    for (const name of dependencies) {
      const dependency = BY_NAME.get(name);
      if (dependency !== undefined) files.add(dependency);
    }
  }
  const fileDescriptorProto = [...files].map(({ descriptor }) => Buffer.from(descriptor, "base64"));
  return { fileDescriptorResponse: newFileDescriptorResponse({ fileDescriptorProto }) };
}

const BY_NAME: ReadonlyMap<string, FileDescriptor> = new Map(FILES.map((file) => [file.name, file]));
const BY_SYMBOL: ReadonlyMap<string, FileDescriptor> = new Map(
  FILES.flatMap((file) => file.symbols.map((symbol) => [symbol, file] as const)),
);
