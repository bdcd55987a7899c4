/** Messages of `reflection.proto`, written by `scripts/generate-proto.ts`: do not edit. Pure. */
import { Slab } from "../slab.ts";
import { emptyWriter, Reader, type Writer } from "../wire.ts";

// Messages of one file live about as long: those of the log, of the store, of a call.
const slab = new Slab();

export interface ServerReflectionRequest {
  readonly host: string;
  readonly fileByFilename: string | undefined;
  readonly fileContainingSymbol: string | undefined;
  readonly fileContainingExtension: ExtensionRequest | undefined;
  readonly allExtensionNumbersOfType: string | undefined;
  readonly listServices: string | undefined;
}

export const SERVER_REFLECTION_REQUEST: ServerReflectionRequest = {
  host: "",
  fileByFilename: undefined,
  fileContainingSymbol: undefined,
  fileContainingExtension: undefined,
  allExtensionNumbersOfType: undefined,
  listServices: undefined,
};

export function newServerReflectionRequest(fields: Partial<ServerReflectionRequest> = {}): ServerReflectionRequest {
  return {
    host: fields.host ?? "",
    fileByFilename: fields.fileByFilename,
    fileContainingSymbol: fields.fileContainingSymbol,
    fileContainingExtension: fields.fileContainingExtension,
    allExtensionNumbersOfType: fields.allExtensionNumbersOfType,
    listServices: fields.listServices,
  };
}

/** @throws RefusedError malformed_message */
export function decodeServerReflectionRequest(bytes: Uint8Array): ServerReflectionRequest {
  return readServerReflectionRequest(new Reader(bytes, "ServerReflectionRequest"), SERVER_REFLECTION_REQUEST);
}

/** Reads the fields of one message over those of `base`, as a field of it that comes twice is read. */
export function readServerReflectionRequest(reader: Reader, base: ServerReflectionRequest): ServerReflectionRequest {
  let host = base.host;
  let fileByFilename = base.fileByFilename;
  let fileContainingSymbol = base.fileContainingSymbol;
  let fileContainingExtension = base.fileContainingExtension;
  let allExtensionNumbersOfType = base.allExtensionNumbersOfType;
  let listServices = base.listServices;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        host = reader.string();
        break;
      case 3:
        fileContainingSymbol = undefined;
        fileContainingExtension = undefined;
        allExtensionNumbersOfType = undefined;
        listServices = undefined;
        fileByFilename = reader.string();
        break;
      case 4:
        fileByFilename = undefined;
        fileContainingExtension = undefined;
        allExtensionNumbersOfType = undefined;
        listServices = undefined;
        fileContainingSymbol = reader.string();
        break;
      case 5:
        fileByFilename = undefined;
        fileContainingSymbol = undefined;
        allExtensionNumbersOfType = undefined;
        listServices = undefined;
        fileContainingExtension = readExtensionRequest(reader.message("ExtensionRequest"), EXTENSION_REQUEST);
        break;
      case 6:
        fileByFilename = undefined;
        fileContainingSymbol = undefined;
        fileContainingExtension = undefined;
        listServices = undefined;
        allExtensionNumbersOfType = reader.string();
        break;
      case 7:
        fileByFilename = undefined;
        fileContainingSymbol = undefined;
        fileContainingExtension = undefined;
        allExtensionNumbersOfType = undefined;
        listServices = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { host, fileByFilename, fileContainingSymbol, fileContainingExtension, allExtensionNumbersOfType, listServices };
}

export function encodeServerReflectionRequest(message: ServerReflectionRequest): Uint8Array {
  const writer = emptyWriter();
  writeServerReflectionRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeServerReflectionRequest(writer: Writer, message: ServerReflectionRequest): void {
  if (message.host !== "") writer.string(1, message.host);
  if (message.fileByFilename !== undefined) writer.string(3, message.fileByFilename);
  if (message.fileContainingSymbol !== undefined) writer.string(4, message.fileContainingSymbol);
  if (message.fileContainingExtension !== undefined) {
    const body = writer.begin(5);
    writeExtensionRequest(writer, message.fileContainingExtension);
    writer.end(body);
  }
  if (message.allExtensionNumbersOfType !== undefined) writer.string(6, message.allExtensionNumbersOfType);
  if (message.listServices !== undefined) writer.string(7, message.listServices);
}

export interface ExtensionRequest {
  readonly containingType: string;
  readonly extensionNumber: number;
}

export const EXTENSION_REQUEST: ExtensionRequest = {
  containingType: "",
  extensionNumber: 0,
};

export function newExtensionRequest(fields: Partial<ExtensionRequest> = {}): ExtensionRequest {
  return {
    containingType: fields.containingType ?? "",
    extensionNumber: fields.extensionNumber ?? 0,
  };
}

/** @throws RefusedError malformed_message */
export function decodeExtensionRequest(bytes: Uint8Array): ExtensionRequest {
  return readExtensionRequest(new Reader(bytes, "ExtensionRequest"), EXTENSION_REQUEST);
}

/** Reads the fields of one message over those of `base`, as a field of it that comes twice is read. */
export function readExtensionRequest(reader: Reader, base: ExtensionRequest): ExtensionRequest {
  let containingType = base.containingType;
  let extensionNumber = base.extensionNumber;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        containingType = reader.string();
        break;
      case 2:
        extensionNumber = reader.int32();
        break;
      default:
        reader.skip();
    }
  }
  return { containingType, extensionNumber };
}

export function encodeExtensionRequest(message: ExtensionRequest): Uint8Array {
  const writer = emptyWriter();
  writeExtensionRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeExtensionRequest(writer: Writer, message: ExtensionRequest): void {
  if (message.containingType !== "") writer.string(1, message.containingType);
  if (message.extensionNumber !== 0) writer.int(2, message.extensionNumber);
}

export interface ServerReflectionResponse {
  readonly validHost: string;
  readonly originalRequest: ServerReflectionRequest | undefined;
  readonly fileDescriptorResponse: FileDescriptorResponse | undefined;
  readonly allExtensionNumbersResponse: ExtensionNumberResponse | undefined;
  readonly listServicesResponse: ListServiceResponse | undefined;
  readonly errorResponse: ErrorResponse | undefined;
}

export const SERVER_REFLECTION_RESPONSE: ServerReflectionResponse = {
  validHost: "",
  originalRequest: undefined,
  fileDescriptorResponse: undefined,
  allExtensionNumbersResponse: undefined,
  listServicesResponse: undefined,
  errorResponse: undefined,
};

export function newServerReflectionResponse(fields: Partial<ServerReflectionResponse> = {}): ServerReflectionResponse {
  return {
    validHost: fields.validHost ?? "",
    originalRequest: fields.originalRequest,
    fileDescriptorResponse: fields.fileDescriptorResponse,
    allExtensionNumbersResponse: fields.allExtensionNumbersResponse,
    listServicesResponse: fields.listServicesResponse,
    errorResponse: fields.errorResponse,
  };
}

/** @throws RefusedError malformed_message */
export function decodeServerReflectionResponse(bytes: Uint8Array): ServerReflectionResponse {
  return readServerReflectionResponse(new Reader(bytes, "ServerReflectionResponse"), SERVER_REFLECTION_RESPONSE);
}

/** Reads the fields of one message over those of `base`, as a field of it that comes twice is read. */
export function readServerReflectionResponse(reader: Reader, base: ServerReflectionResponse): ServerReflectionResponse {
  let validHost = base.validHost;
  let originalRequest = base.originalRequest;
  let fileDescriptorResponse = base.fileDescriptorResponse;
  let allExtensionNumbersResponse = base.allExtensionNumbersResponse;
  let listServicesResponse = base.listServicesResponse;
  let errorResponse = base.errorResponse;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        validHost = reader.string();
        break;
      case 2:
        originalRequest = readServerReflectionRequest(reader.message("ServerReflectionRequest"), originalRequest ?? SERVER_REFLECTION_REQUEST);
        break;
      case 4:
        allExtensionNumbersResponse = undefined;
        listServicesResponse = undefined;
        errorResponse = undefined;
        fileDescriptorResponse = readFileDescriptorResponse(reader.message("FileDescriptorResponse"), FILE_DESCRIPTOR_RESPONSE);
        break;
      case 5:
        fileDescriptorResponse = undefined;
        listServicesResponse = undefined;
        errorResponse = undefined;
        allExtensionNumbersResponse = readExtensionNumberResponse(reader.message("ExtensionNumberResponse"), EXTENSION_NUMBER_RESPONSE);
        break;
      case 6:
        fileDescriptorResponse = undefined;
        allExtensionNumbersResponse = undefined;
        errorResponse = undefined;
        listServicesResponse = readListServiceResponse(reader.message("ListServiceResponse"), LIST_SERVICE_RESPONSE);
        break;
      case 7:
        fileDescriptorResponse = undefined;
        allExtensionNumbersResponse = undefined;
        listServicesResponse = undefined;
        errorResponse = readErrorResponse(reader.message("ErrorResponse"), ERROR_RESPONSE);
        break;
      default:
        reader.skip();
    }
  }
  return { validHost, originalRequest, fileDescriptorResponse, allExtensionNumbersResponse, listServicesResponse, errorResponse };
}

export function encodeServerReflectionResponse(message: ServerReflectionResponse): Uint8Array {
  const writer = emptyWriter();
  writeServerReflectionResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeServerReflectionResponse(writer: Writer, message: ServerReflectionResponse): void {
  if (message.validHost !== "") writer.string(1, message.validHost);
  if (message.originalRequest !== undefined) {
    const body = writer.begin(2);
    writeServerReflectionRequest(writer, message.originalRequest);
    writer.end(body);
  }
  if (message.fileDescriptorResponse !== undefined) {
    const body = writer.begin(4);
    writeFileDescriptorResponse(writer, message.fileDescriptorResponse);
    writer.end(body);
  }
  if (message.allExtensionNumbersResponse !== undefined) {
    const body = writer.begin(5);
    writeExtensionNumberResponse(writer, message.allExtensionNumbersResponse);
    writer.end(body);
  }
  if (message.listServicesResponse !== undefined) {
    const body = writer.begin(6);
    writeListServiceResponse(writer, message.listServicesResponse);
    writer.end(body);
  }
  if (message.errorResponse !== undefined) {
    const body = writer.begin(7);
    writeErrorResponse(writer, message.errorResponse);
    writer.end(body);
  }
}

export interface FileDescriptorResponse {
  readonly fileDescriptorProto: readonly Uint8Array[];
}

export const FILE_DESCRIPTOR_RESPONSE: FileDescriptorResponse = {
  fileDescriptorProto: [],
};

export function newFileDescriptorResponse(fields: Partial<FileDescriptorResponse> = {}): FileDescriptorResponse {
  return {
    fileDescriptorProto: fields.fileDescriptorProto ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeFileDescriptorResponse(bytes: Uint8Array): FileDescriptorResponse {
  return readFileDescriptorResponse(new Reader(bytes, "FileDescriptorResponse"), FILE_DESCRIPTOR_RESPONSE);
}

/** Reads the fields of one message over those of `base`, as a field of it that comes twice is read. */
export function readFileDescriptorResponse(reader: Reader, base: FileDescriptorResponse): FileDescriptorResponse {
  const fileDescriptorProto = base.fileDescriptorProto.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        fileDescriptorProto.push(reader.bytes());
        break;
      default:
        reader.skip();
    }
  }
  return { fileDescriptorProto };
}

export function encodeFileDescriptorResponse(message: FileDescriptorResponse): Uint8Array {
  const writer = emptyWriter();
  writeFileDescriptorResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeFileDescriptorResponse(writer: Writer, message: FileDescriptorResponse): void {
  for (const item of message.fileDescriptorProto) writer.bytes(1, item);
}

export interface ExtensionNumberResponse {
  readonly baseTypeName: string;
  readonly extensionNumber: readonly number[];
}

export const EXTENSION_NUMBER_RESPONSE: ExtensionNumberResponse = {
  baseTypeName: "",
  extensionNumber: [],
};

export function newExtensionNumberResponse(fields: Partial<ExtensionNumberResponse> = {}): ExtensionNumberResponse {
  return {
    baseTypeName: fields.baseTypeName ?? "",
    extensionNumber: fields.extensionNumber ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeExtensionNumberResponse(bytes: Uint8Array): ExtensionNumberResponse {
  return readExtensionNumberResponse(new Reader(bytes, "ExtensionNumberResponse"), EXTENSION_NUMBER_RESPONSE);
}

/** Reads the fields of one message over those of `base`, as a field of it that comes twice is read. */
export function readExtensionNumberResponse(reader: Reader, base: ExtensionNumberResponse): ExtensionNumberResponse {
  let baseTypeName = base.baseTypeName;
  const extensionNumber = base.extensionNumber.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        baseTypeName = reader.string();
        break;
      case 2:
        reader.int32s(extensionNumber);
        break;
      default:
        reader.skip();
    }
  }
  return { baseTypeName, extensionNumber };
}

export function encodeExtensionNumberResponse(message: ExtensionNumberResponse): Uint8Array {
  const writer = emptyWriter();
  writeExtensionNumberResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeExtensionNumberResponse(writer: Writer, message: ExtensionNumberResponse): void {
  if (message.baseTypeName !== "") writer.string(1, message.baseTypeName);
  writer.int32s(2, message.extensionNumber);
}

export interface ListServiceResponse {
  readonly service: readonly ServiceResponse[];
}

export const LIST_SERVICE_RESPONSE: ListServiceResponse = {
  service: [],
};

export function newListServiceResponse(fields: Partial<ListServiceResponse> = {}): ListServiceResponse {
  return {
    service: fields.service ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeListServiceResponse(bytes: Uint8Array): ListServiceResponse {
  return readListServiceResponse(new Reader(bytes, "ListServiceResponse"), LIST_SERVICE_RESPONSE);
}

/** Reads the fields of one message over those of `base`, as a field of it that comes twice is read. */
export function readListServiceResponse(reader: Reader, base: ListServiceResponse): ListServiceResponse {
  const service = base.service.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        service.push(readServiceResponse(reader.message("ServiceResponse"), SERVICE_RESPONSE));
        break;
      default:
        reader.skip();
    }
  }
  return { service };
}

export function encodeListServiceResponse(message: ListServiceResponse): Uint8Array {
  const writer = emptyWriter();
  writeListServiceResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeListServiceResponse(writer: Writer, message: ListServiceResponse): void {
  for (const item of message.service) {
    const body = writer.begin(1);
    writeServiceResponse(writer, item);
    writer.end(body);
  }
}

export interface ServiceResponse {
  readonly name: string;
}

export const SERVICE_RESPONSE: ServiceResponse = {
  name: "",
};

export function newServiceResponse(fields: Partial<ServiceResponse> = {}): ServiceResponse {
  return {
    name: fields.name ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeServiceResponse(bytes: Uint8Array): ServiceResponse {
  return readServiceResponse(new Reader(bytes, "ServiceResponse"), SERVICE_RESPONSE);
}

/** Reads the fields of one message over those of `base`, as a field of it that comes twice is read. */
export function readServiceResponse(reader: Reader, base: ServiceResponse): ServiceResponse {
  let name = base.name;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        name = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { name };
}

export function encodeServiceResponse(message: ServiceResponse): Uint8Array {
  const writer = emptyWriter();
  writeServiceResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeServiceResponse(writer: Writer, message: ServiceResponse): void {
  if (message.name !== "") writer.string(1, message.name);
}

export interface ErrorResponse {
  readonly errorCode: number;
  readonly errorMessage: string;
}

export const ERROR_RESPONSE: ErrorResponse = {
  errorCode: 0,
  errorMessage: "",
};

export function newErrorResponse(fields: Partial<ErrorResponse> = {}): ErrorResponse {
  return {
    errorCode: fields.errorCode ?? 0,
    errorMessage: fields.errorMessage ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeErrorResponse(bytes: Uint8Array): ErrorResponse {
  return readErrorResponse(new Reader(bytes, "ErrorResponse"), ERROR_RESPONSE);
}

/** Reads the fields of one message over those of `base`, as a field of it that comes twice is read. */
export function readErrorResponse(reader: Reader, base: ErrorResponse): ErrorResponse {
  let errorCode = base.errorCode;
  let errorMessage = base.errorMessage;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        errorCode = reader.int32();
        break;
      case 2:
        errorMessage = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { errorCode, errorMessage };
}

export function encodeErrorResponse(message: ErrorResponse): Uint8Array {
  const writer = emptyWriter();
  writeErrorResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeErrorResponse(writer: Writer, message: ErrorResponse): void {
  if (message.errorCode !== 0) writer.int(1, message.errorCode);
  if (message.errorMessage !== "") writer.string(2, message.errorMessage);
}
