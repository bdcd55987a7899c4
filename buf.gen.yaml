# `npm run generate:proto` writes src/etcd-api/proto/gen from the .proto files beside it.
version: v2
clean: true
inputs:
  - directory: src/etcd-api/proto
plugins:
  - local: protoc-gen-es
    out: src/etcd-api/proto/gen
    opt:
      - target=ts
      - import_extension=ts
      # Node only strips types, so it cannot run TypeScript's enums.
      - erasable_syntax=true
