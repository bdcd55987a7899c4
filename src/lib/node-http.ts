/**
 * `node:http`, loaded without `import`. An import evaluates every export, and `WebSocket` loads Node's whole web
 * client, which costs each process 16 MB and 30 ms.
 */
export const http = process.getBuiltinModule("node:http");
