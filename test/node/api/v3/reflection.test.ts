/** Health and reflection, asked by @grpc/grpc-js and read by protobufjs, which share no code with ours. */
import { join } from "node:path";
import { Client, credentials, type ServiceError } from "@grpc/grpc-js";
import protobuf from "protobufjs";
import descriptor from "protobufjs/ext/descriptor.js";
import { expect, onTestFinished, test } from "vitest";
import { PROTO, PROTO_FILES } from "../../../../scripts/proto/files.ts";
import { serveV3 } from "./support/serve.ts";

const root = new protobuf.Root();
root.resolvePath = (_origin, target) => join(PROTO, target);
root.loadSync(
  PROTO_FILES.map((file) => `${file}.proto`),
  { keepCase: true },
);

type Fields = Readonly<Record<string, unknown>>;

async function connect(): Promise<Client> {
  const served = await serveV3();
  const client = new Client(served.address, credentials.createInsecure());
  onTestFinished(async () => {
    client.close();
    await served.close();
  });
  return client;
}

/** Asks on one stream, and ends it. */
async function reflect(client: Client, version: string, asked: readonly Fields[]): Promise<Fields[]> {
  const space = `grpc.reflection.${version}`;
  const [request, response] = [`${space}.ServerReflectionRequest`, `${space}.ServerReflectionResponse`].map(
    (name) => root.lookupType(name),
  );
  const stream = client.makeBidiStreamRequest(
    `/${space}.ServerReflection/ServerReflectionInfo`,
    (message: Fields) => Buffer.from(request?.encode(message).finish() ?? []),
    (bytes) => response?.toObject(response.decode(bytes), { oneofs: true }) ?? {},
  );
  for (const message of asked) stream.write(message);
  stream.end();
  const answers: Fields[] = [];
  for await (const answer of stream) answers.push(answer as Fields);
  return answers;
}

interface Files {
  readonly file_descriptor_response: { readonly file_descriptor_proto: readonly Uint8Array[] };
}

const SERVICES = [
  "etcdserverpb.Auth",
  "etcdserverpb.Cluster",
  "etcdserverpb.KV",
  "etcdserverpb.Lease",
  "etcdserverpb.Maintenance",
  "etcdserverpb.Watch",
  "grpc.health.v1.Health",
  "grpc.reflection.v1.ServerReflection",
  "grpc.reflection.v1alpha.ServerReflection",
  "v3electionpb.Election",
  "v3lockpb.Lock",
];

test.each(["v1", "v1alpha"])(
  "reflection %s tells all that a client needs to call any method",
  async (version) => {
    const client = await connect();
    const [services, ...files] = await reflect(client, version, [
      { list_services: "*", host: "h" },
      ...SERVICES.map((name) => ({ file_containing_symbol: name })),
    ]);
    expect(services).toMatchObject({
      valid_host: "h",
      original_request: { list_services: "*" },
      list_services_response: { service: SERVICES.map((name) => ({ name })) },
    });
    const { FileDescriptorProto } = descriptor;
    const known = new Map(
      (files as unknown as Files[])
        .flatMap((answer) => answer.file_descriptor_response.file_descriptor_proto)
        .map((bytes) => FileDescriptorProto.decode(bytes))
        .map((file) => [file["name"], file]),
    );
    const told = protobuf.Root.fromDescriptor({ file: [...known.values()] } as never, { keepCase: true });
    told.resolveAll();
    for (const name of SERVICES) {
      for (const method of root.lookupService(name).methodsArray) {
        method.resolve();
        const same = told.lookupService(name).methods[method.name];
        same?.resolve();
        expect([same?.requestStream ?? false, same?.responseStream ?? false]).toEqual([
          method.requestStream ?? false,
          method.responseStream ?? false,
        ]);
        for (const type of [method.resolvedRequestType, method.resolvedResponseType]) {
          const other = told.lookupType(type?.fullName ?? "");
          expect(
            other.fieldsArray.map(({ name: field, id, type: of }) => [field, id, of.split(".").at(-1)]),
          ).toEqual(
            type?.fieldsArray.map(({ name: field, id, type: of }) => [field, id, of.split(".").at(-1)]),
          );
          expect(other.oneofsArray.map((oneof) => oneof.oneof)).toEqual(
            type?.oneofsArray.map((oneof) => oneof.oneof),
          );
        }
      }
    }
  },
);

test("files are found by their name, by any name in them, and what there is not is said", async () => {
  const client = await connect();
  const answers = await reflect(client, "v1", [
    { file_by_filename: "lock.proto" },
    { file_containing_symbol: "etcdserverpb.RangeRequest.SortOrder" },
    { file_containing_symbol: "etcdserverpb.KV.Range" },
    { file_by_filename: "none.proto" },
    { file_containing_symbol: "none" },
    { all_extension_numbers_of_type: "mvccpb.KeyValue" },
    { all_extension_numbers_of_type: "none" },
    { file_containing_extension: { containing_type: "mvccpb.KeyValue", extension_number: 5 } },
    {},
  ]);
  const counts = (answers.slice(0, 3) as unknown as Files[]).map(
    (answer) => answer.file_descriptor_response.file_descriptor_proto.length,
  );
  // lock needs rpc, which needs auth and kv.
  expect(counts).toEqual([4, 3, 3]);
  const error = (code: number, text: string): Fields => ({
    error_response: { error_code: code, error_message: text },
  });
  expect(answers.slice(3)).toMatchObject([
    error(5, "there is no file none.proto"),
    error(5, "there is no symbol none"),
    { all_extension_numbers_response: { base_type_name: "mvccpb.KeyValue" } },
    error(5, "there is no type none"),
    error(5, "there is no extension 5 of mvccpb.KeyValue"),
    error(3, "nothing is asked"),
  ]);
});

test("health is what grpc-js expects", async () => {
  const client = await connect();
  const [request, response] = ["HealthCheckRequest", "HealthCheckResponse"].map((name) =>
    root.lookupType(`grpc.health.v1.${name}`),
  );
  const check = (service: string): Promise<Fields> =>
    new Promise((resolve, reject) => {
      client.makeUnaryRequest(
        "/grpc.health.v1.Health/Check",
        (message: Fields) => Buffer.from(request?.encode(message).finish() ?? []),
        (bytes) => response?.toObject(response.decode(bytes), { enums: String }) ?? {},
        { service },
        (error: ServiceError | null, answer?: Fields) =>
          error === null ? resolve(answer ?? {}) : reject(error),
      );
    });
  expect(await check("")).toEqual({ status: "SERVING" });
  await expect(check("x")).rejects.toMatchObject({ code: 5, details: "unknown service" });
});
