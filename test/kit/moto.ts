import { AwsV4Signer } from "aws4fetch";
import { freePort } from "./free-ports.ts";
import { ServerProcess } from "./server-process.ts";
import { SkipTest } from "./skip-test.ts";

/** Who may do what in the store. */
export interface StoreKey {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

/** Requests that need no permission: those that make the user. */
const freeRequests = 3;

const policy = { Version: "2012-10-17", Statement: [{ Effect: "Allow", Action: "s3:*", Resource: "*" }] };

/** An object store with the protocol of Amazon S3 (the Python package moto), with a bucket `readings`. */
export class Moto implements AsyncDisposable {
  readonly url: string;
  readonly #server: ServerProcess;
  #key: StoreKey = { accessKeyId: "nobody", secretAccessKey: "nothing" };

  private constructor(url: string, server: ServerProcess) {
    this.url = url;
    this.#server = server;
  }

  static async start(): Promise<Moto> {
    const port = await freePort();
    const server = new ServerProcess({
      program: "python3",
      argv: ["-m", "moto.server", "-H", "127.0.0.1", "-p", `${port}`],
      ready: /Running on/,
      options: { env: { ...process.env, INITIAL_NO_AUTH_ACTION_COUNT: `${freeRequests}` } },
    });
    await server.run().catch((error: unknown) => {
      const isMissing = error instanceof Error && /No module named|ENOENT/.test(error.message);
      throw isMissing ? new SkipTest("moto is not installed (Python package moto[server])") : error;
    });
    const moto = new Moto(`http://127.0.0.1:${port}`, server);
    await moto.#asUser({ Action: "CreateUser", UserName: "akasa" });
    const made = await moto.#asUser({ Action: "CreateAccessKey", UserName: "akasa" });
    const document = { PolicyName: "all", PolicyDocument: JSON.stringify(policy) };
    await moto.#asUser({ Action: "PutUserPolicy", UserName: "akasa", ...document });
    const [accessKeyId = "", secretAccessKey = ""] = ["AccessKeyId", "SecretAccessKey"].map((name) => {
      return new RegExp(`<${name}>([^<]+)</${name}>`).exec(made)?.[1] ?? "";
    });
    moto.#key = { accessKeyId, secretAccessKey };
    await moto.ask("/readings", "PUT");
    return moto;
  }

  get key(): StoreKey {
    return this.#key;
  }

  async ask(path: string, method = "GET"): Promise<Response> {
    const signer = new AwsV4Signer({ method, url: this.url + path, ...this.#key, service: "s3", region: "us-east-1" });
    const { url, headers } = await signer.sign();
    const answer = await fetch(url, { method, headers });
    if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${await answer.text()}`);
    return answer;
  }

  hang(isHung: boolean): Promise<void> {
    return this.#server.hang(isHung);
  }

  /** Names of all objects, in their order. */
  async names(): Promise<string[]> {
    const list = await (await this.ask("/readings?list-type=2")).text();
    return Array.from(list.matchAll(/<Key>([^<]+)<\/Key>/g), ([, name = ""]) => name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.kill();
  }

  async #asUser(words: Readonly<Record<string, string>>): Promise<string> {
    const body = new URLSearchParams({ ...words, Version: "2010-05-08" }).toString();
    const headers = { "content-type": "application/x-www-form-urlencoded" };
    const options = { method: "POST", url: `${this.url}/`, headers, body, service: "iam", region: "us-east-1" };
    const signed = await new AwsV4Signer({ ...options, ...this.#key }).sign();
    return (await fetch(signed.url, { method: "POST", headers: signed.headers, body })).text();
  }
}
