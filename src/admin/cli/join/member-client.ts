// The requests of `akasa cluster join` to a member.

import { once } from "node:events";
import { connect } from "node:net";
import { sendHttpRequest } from "../../../foundation/async/mod.ts";
import { AkasaError, errorDetail, systemClock, systemCode } from "../../../foundation/base/mod.ts";
import { joinAddressOf, type JoinRequest, type JoinStep, type JoinToken } from "../../http/mod.ts";
import { ExitCode } from "../exit-code.ts";
import { CommandError } from "../report-error.ts";
import { safeText } from "../safe-text.ts";

/** The files may include models, and the removal of a node waits for its failover. */
const timeoutSeconds = { connect: 10, certificate: 60, files: 600, membership: 120 } as const;
const responseBytesMax = 1024 ** 3;

/** Returns a host as it is written in an address. */
export function bracketed(host: string): string {
  return host.includes(":") ? `[${host}]` : host;
}

/**
 * Returns the address from which this machine reaches a member.
 * @throws AkasaError `broker_unreachable`, `usage`
 */
export async function addressTowards(member: string): Promise<string> {
  const socket = connect({ ...joinAddressOf(member), timeout: timeoutSeconds.connect * 1000 });
  socket.on("timeout", () => socket.destroy(new Error("the connection timed out")));
  try {
    await once(socket, "connect");
    return bracketed(socket.localAddress ?? "");
  } catch (error) {
    throw unreachable(member, error);
  } finally {
    socket.destroy();
  }
}

/**
 * Runs one step. Node.js sends the request only after it has verified the member against the token's CA.
 * @throws AkasaError `broker_unreachable`; CommandError if the member refuses
 */
export async function callMember(
  member: string,
  { ca }: JoinToken,
  step: JoinStep,
  request: JoinRequest,
): Promise<Buffer> {
  const { host, port } = joinAddressOf(member);
  const { status, body } = await sendHttpRequest({
    url: new URL(`https://${bracketed(host)}:${port}/v1/${step}`),
    method: "POST",
    body: JSON.stringify(request),
    // Explicit, so that NODE_TLS_REJECT_UNAUTHORIZED has no effect.
    connection: { ca: ca.toString(), rejectUnauthorized: true, agent: false },
    timeout: { clock: systemClock, milliseconds: timeoutSeconds[step] * 1000 },
    limit: { bytes: responseBytesMax, excess: "fail" },
  }).catch((error: unknown) => {
    throw unreachable(member, error);
  });
  if (status === 200) return body;
  throw new CommandError(ExitCode.failure, `${member} refused the join: ${safeText(body.toString())}`);
}

function unreachable(member: string, cause: unknown): AkasaError {
  const problem = `${member}: ${safeText(errorDetail(cause).split(";")[0] ?? "")}`;
  return new AkasaError("broker_unreachable", `${problem}; ${adviceFor(member, systemCode(cause) ?? "")}`, { cause });
}

function adviceFor(member: string, code: string): string {
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") return "name the member as akasa cluster status does";
  if (code === "CERT_NOT_YET_VALID" || code === "CERT_HAS_EXPIRED") return "check the clock of this machine";
  if (/CERT|SIGNATURE/.test(code))
    return "it is not a member of the token's cluster, or has replaced its keys since; the token was not sent";
  const { port } = joinAddressOf(member);
  return `repeat the command with a running member that is no witness, and whose port ${port} is reachable`;
}
