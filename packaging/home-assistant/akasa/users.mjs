// A hook that lets the users of Home Assistant log in, by checking their passwords with the Supervisor.
import { accept, ReasonCode, refuse } from "akasa";

const supervisor = process.env["SUPERVISOR_URL"] ?? "http://supervisor";
const timeoutMilliseconds = 4000;

/** @param options `localUsers` are in the password file, which checks them instead */
export function hooks({ localUsers }) {
  return {
    authenticate({ userName, password }, broker) {
      if (userName === null || password === null || localUsers.includes(userName)) return undefined;
      return check(userName, Buffer.from(password).toString(), broker.logger);
    },
  };
}

async function check(username, password, logger) {
  let problem;
  try {
    const response = await fetch(`${supervisor}/auth`, {
      method: "POST",
      // On this route, the Supervisor would read an Authorization header as the user's credentials.
      headers: { "x-supervisor-token": process.env["SUPERVISOR_TOKEN"], "content-type": "application/json" },
      body: JSON.stringify({ username, password }),
      redirect: "error",
      signal: AbortSignal.timeout(timeoutMilliseconds),
    });
    await response.body?.cancel();
    if (response.status === 200) return accept({ userName: username });
    if (response.status === 400 || response.status === 401) return refuse(ReasonCode.badUserNameOrPassword);
    problem = `status ${response.status}`;
  } catch (error) {
    problem = error.message;
  }
  logger.warn("cannot check a login with Home Assistant", { problem });
  // Unlike a refusal, an error closes the connection, after which clients try again.
  throw new Error("Home Assistant is unavailable");
}
