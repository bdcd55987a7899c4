/** Writes a key with the etcd3 package and the variables of `quorate credentials`, and prints the status. */
import { readFileSync } from "node:fs";
import { Etcd3 } from "etcd3";

const read = (name: string): Buffer => readFileSync(process.env[`ETCDCTL_${name}`] ?? "");
const etcd = new Etcd3({
  hosts: process.env["ETCDCTL_ENDPOINTS"]?.split(",") ?? [],
  credentials: { rootCertificate: read("CACERT"), certChain: read("CERT"), privateKey: read("KEY") },
  // For an IP address, grpc-js would send a server name that Node's TLS rejects.
  grpcOptions: { "grpc.ssl_target_name_override": "localhost" },
});
console.log(
  await etcd
    .put(process.argv[2] ?? "")
    .value("")
    .exec()
    .then(() => "OK", String),
);
etcd.close();
