/** Loads the library of a format on first use. Loading is synchronous, because rules and expressions cannot wait. */
import { createRequire } from "node:module";
import type * as MessagePack from "@msgpack/msgpack";
import type * as Cbor from "cbor2";
import type * as Protobuf from "protobufjs";

const load = createRequire(import.meta.url);

export function loadCbor(): typeof Cbor {
  return load("cbor2") as typeof Cbor;
}

export function loadMessagePack(): typeof MessagePack {
  return load("@msgpack/msgpack") as typeof MessagePack;
}

export function loadProtobuf(): typeof Protobuf {
  return load("protobufjs") as typeof Protobuf;
}

/** The JSON descriptor of a well-known file that `protobufjs` ships but does not preload, such as `descriptor`. */
export function loadWellKnownFile(name: string): Protobuf.INamespace {
  return load(`protobufjs/google/protobuf/${name}.json`) as Protobuf.INamespace;
}
