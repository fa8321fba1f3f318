import { once } from "node:events";
import { connect } from "node:tls";
import { readPemFile } from "../../src/foundation/base/mod.ts";

/** Connects to `host:port` as a node, and returns the serial number of the server's certificate. */
export async function presentedSerial(
  address: string,
  files: Readonly<Record<"ca_file" | "cert_file" | "key_file", string>>,
): Promise<number> {
  const [host = "", port = ""] = address.split(":");
  const tls = { ca: readPemFile(files.ca_file), cert: readPemFile(files.cert_file), key: readPemFile(files.key_file) };
  const socket = connect({ host, port: Number(port), ...tls });
  try {
    await once(socket, "secureConnect");
    return Number.parseInt(socket.getPeerCertificate().serialNumber, 16);
  } finally {
    socket.destroy();
  }
}
