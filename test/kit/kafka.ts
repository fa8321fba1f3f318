import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import {
  AclOperations,
  AclPermissionTypes,
  Admin,
  Consumer,
  ResourcePatternTypes,
  ResourceTypes,
} from "@platformatic/kafka";
import { freePort } from "./free-ports.ts";
import { ServerProcess } from "./server-process.ts";
import { SkipTest } from "./skip-test.ts";
import { temporaryFolder } from "./temporary-folder.ts";
import type { TestAuthority, TestCertificate } from "./test-certificates.ts";
import { TlsGate } from "./tls-gate.ts";
import { pollInterval } from "./poll-interval.ts";

const java = "/usr/bin/java";
const maven = "/usr/bin/mvn";
const version = "4.1.1";

/** Milliseconds that Maven may take; what it has until then it need not fetch the next time. */
const mavenMilliseconds = 60_000;

/** Quick to start; how fast it runs then does not matter. */
const quickly = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xshare:auto", "-Xmx512m"];

/** As Kafka's own script starts it. Its first half minute is slow, while the JVM compiles it. */
export const usualJvm: readonly string[] = ["-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-Xms1g", "-Xmx1g"];

/** What Maven is to fetch. */
const project = `<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>test</groupId><artifactId>test</artifactId><version>1</version>
  <dependencies><dependency>
    <groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>${version}</version>
  </dependency></dependencies>
</project>`;

/** What tests keep for the next time. */
const cache = join(process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache"), "akasa-tests");

/** The folder with Kafka's jars: of an installed one, or fetched by Maven and kept in the user's cache. */
export function kafkaLibraries(): string {
  if (!existsSync(java)) throw new SkipTest(`${java} is not installed (Debian package default-jre-headless)`);
  const installed = join(process.env["KAFKA_HOME"] ?? "/opt/kafka", "libs");
  if (existsSync(installed)) return installed;
  const cached = join(cache, `kafka-${version}`);
  if (existsSync(cached)) return cached;
  if (!existsSync(maven)) {
    throw new SkipTest(
      `Apache Kafka is neither in /opt/kafka nor in KAFKA_HOME, and ${maven} is not there to fetch it`,
    );
  }
  const folder = temporaryFolder("maven");
  writeFileSync(join(folder, "pom.xml"), project);
  mkdirSync(dirname(cached), { recursive: true });
  // In the cache only when all are there. Another test may be quicker.
  const part = `${cached}.${process.pid}`;
  const argv = ["-B", "-q", "dependency:copy-dependencies", "-DincludeScope=runtime", `-DoutputDirectory=${part}`];
  try {
    execFileSync(maven, argv, { cwd: folder, stdio: "pipe", timeout: mavenMilliseconds });
    if (!existsSync(cached)) renameSync(part, cached);
  } catch (error) {
    const { stdout = "" } = error as { stdout?: Buffer | string };
    const [line = String(error)] = stdout.toString().split("\n");
    throw new SkipTest(`Maven cannot fetch Apache Kafka: ${line}`);
  } finally {
    rmSync(part, { recursive: true, force: true });
  }
  return cached;
}

/** An empty data folder as Kafka's tool makes it. That takes as long as the start of a server, and so is done once. */
function formattedFolder(program: readonly string[]): string {
  const formatted = join(cache, `kafka-${version}-data`);
  if (existsSync(formatted)) return formatted;
  mkdirSync(cache, { recursive: true });
  const part = `${formatted}.${process.pid}`;
  const file = join(temporaryFolder("kafka-format"), "server.properties");
  const roles = "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@127.0.0.1:9093";
  const listeners = "listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093";
  writeFileSync(file, `${roles}\n${listeners}\ncontroller.listener.names=CONTROLLER\nlog.dirs=${part}\n`);
  const id = randomBytes(16).toString("base64url");
  execFileSync(java, [...program, "kafka.tools.StorageTool", "format", "-t", id, "-c", file], { stdio: "pipe" });
  // Another test may be quicker.
  if (existsSync(formatted)) rmSync(part, { recursive: true });
  else renameSync(part, formatted);
  return formatted;
}

/** Classes as the JVM had them in memory when a server ended in order: the next one starts in half the time. */
const classes = join(cache, `kafka-${version}.jsa`);

/** Options with which a JVM uses them, or writes them when it ends. */
function classOptions(): readonly string[] {
  return [existsSync(classes) ? `-XX:SharedArchiveFile=${classes}` : `-XX:ArchiveClassesAtExit=${partOfClasses}`];
}

const partOfClasses = `${classes}.${process.pid}`;

const login = "org.apache.kafka.common.security.plain.PlainLoginModule";

/** Accepts unsigned JSON Web Tokens, and checks their expiry. */
const oauthLogin = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule";

/** A token that the OAuth listener accepts until `expiresAt`, in milliseconds since 1970. */
export function unsignedToken(subject: string, expiresAt: number): string {
  const parts = [{ alg: "none" }, { sub: subject, exp: expiresAt / 1000 }];
  return `${parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".")}.`;
}

/** A record as a consumer reads it. */
export interface StoredRecord {
  readonly partition: number;
  readonly key: Buffer | null;
  readonly value: string;
}

/** An Apache Kafka of our own, one node, on free loopback ports. */
export class Kafka implements AsyncDisposable {
  readonly broker: string;
  /** Where it wants TLS with a client certificate, and the password of `akasa`: "secret". */
  readonly secureBroker: string;
  /** The listener with SASL OAUTHBEARER; see {@link unsignedToken}. */
  readonly oauthBroker: string;
  readonly #folder: string;
  readonly #server: ServerProcess;
  /** In front of the secure one: Kafka reads its certificate when it starts. */
  readonly #gate: TlsGate;

  private constructor(
    folder: string,
    [port, oauthPort]: readonly [number, number],
    server: ServerProcess,
    gate: TlsGate,
  ) {
    this.oauthBroker = `127.0.0.1:${oauthPort}`;
    this.#folder = folder;
    [this.broker, this.secureBroker] = [`127.0.0.1:${port}`, `127.0.0.1:${gate.port}`];
    this.#server = server;
    this.#gate = gate;
  }

  /** @param jvm options of the JVM */
  static async start(authority: TestAuthority, jvm: readonly string[] = quickly): Promise<Kafka> {
    const libraries = kafkaLibraries();
    const folder = temporaryFolder("kafka");
    const [port, securePort, controllerPort] = [await freePort(), await freePort(), await freePort()];
    const oauthPort = await freePort();
    const controller = `CONTROLLER://127.0.0.1:${controllerPort}`;
    const oauth = `OAUTH://127.0.0.1:${oauthPort}`;
    const { certFile, keyFile } = authority.server();
    const ownIdentity = authority.issue("gate", { subject: "/CN=gate" });
    const gate = new TlsGate(authority, { port: securePort, identity: ownIdentity });
    await gate.open();
    const identity = join(folder, "identity.pem");
    writeFileSync(identity, readFileSync(keyFile, "utf8") + readFileSync(certFile, "utf8"));
    const file = join(folder, "server.properties");
    const lines = [
      "process.roles=broker,controller",
      "node.id=1",
      `controller.quorum.voters=1@127.0.0.1:${controllerPort}`,
      `listeners=PLAIN://127.0.0.1:${port},SAFE://127.0.0.1:${securePort},${oauth},${controller}`,
      `advertised.listeners=PLAIN://127.0.0.1:${port},SAFE://127.0.0.1:${gate.port},${oauth}`,
      "listener.security.protocol.map=PLAIN:PLAINTEXT,SAFE:SASL_SSL,OAUTH:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
      "inter.broker.listener.name=PLAIN",
      "controller.listener.names=CONTROLLER",
      "listener.name.safe.sasl.enabled.mechanisms=PLAIN",
      `listener.name.safe.plain.sasl.jaas.config=${login} required user_akasa="secret";`,
      "listener.name.oauth.sasl.enabled.mechanisms=OAUTHBEARER",
      `listener.name.oauth.oauthbearer.sasl.jaas.config=${oauthLogin} required unsecuredLoginStringClaim_sub="kafka";`,
      "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
      "allow.everyone.if.no.acl.found=true",
      "super.users=User:ANONYMOUS",
      `ssl.keystore.type=PEM\nssl.keystore.location=${identity}`,
      `ssl.truststore.type=PEM\nssl.truststore.location=${authority.caFile}`,
      "listener.name.safe.ssl.client.auth=required",
      // A killed one is to be let in again at once.
      "broker.session.timeout.ms=1000\nbroker.heartbeat.interval.ms=200",
      `log.dirs=${join(folder, "data")}`,
      // Test records have a fixed date. With the default of seven days, Kafka would delete them during a test.
      "log.retention.ms=-1",
      "offsets.topic.replication.factor=1",
      // Of 50, which it would make for the first consumer, each takes time then and at every start.
      "offsets.topic.num.partitions=1",
      "num.partitions=1",
      "group.initial.rebalance.delay.ms=0",
    ];
    await writeFile(file, `${lines.join("\n")}\n`);
    const program = [...jvm, "-cp", join(libraries, "*")];
    cpSync(formattedFolder(program), join(folder, "data"), { recursive: true });
    const argv = [...(jvm === quickly ? classOptions() : []), ...program, "kafka.Kafka", file];
    // It logs nothing: a library for that is not among the jars.
    const server = new ServerProcess({ program: java, argv, ready: port });
    await server.run();
    return new Kafka(folder, [port, oauthPort], server, gate);
  }

  run(): Promise<void> {
    return this.#server.run();
  }

  kill(): Promise<void> {
    return this.#server.kill();
  }

  async stop(): Promise<void> {
    await this.#server.stop();
    if (existsSync(partOfClasses)) renameSync(partOfClasses, classes);
  }

  hang(isHung: boolean): Promise<void> {
    return this.#server.hang(isHung);
  }

  useCertificate(certificate: TestCertificate): void {
    this.#gate.certificate = certificate;
  }

  async createTopic(topic: string, partitions: number, settings: Readonly<Record<string, string>> = {}): Promise<void> {
    const admin = new Admin({ clientId: "test", bootstrapBrokers: [this.broker] });
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value }));
    await admin.createTopics({ topics: [topic], partitions, replicas: 1, configs });
    await admin.close();
  }

  /** Allows authenticated users only one operation on a topic. Resolves when the broker enforces that. */
  async allowOnly(topic: string, operation: "DESCRIBE" | "ALTER_CONFIGS"): Promise<void> {
    const admin = new Admin({ clientId: "test", bootstrapBrokers: [this.broker] });
    const acl = {
      resourceType: ResourceTypes.TOPIC,
      resourceName: topic,
      resourcePatternType: ResourcePatternTypes.LITERAL,
      principal: "User:*",
      host: "*",
      operation: AclOperations[operation],
      permissionType: AclPermissionTypes.ALLOW,
    };
    await admin.createAcls({ creations: [acl] });
    while ((await admin.describeAcls({ filter: acl })).length === 0) await pollInterval();
    await admin.close();
  }

  /** The bytes of the first log segment of a topic's first partition. */
  segment(topic: string): Buffer {
    return readFileSync(join(this.#folder, "data", `${topic}-0`, "00000000000000000000.log"));
  }

  /** The values of all records of a topic; none where there is no such topic yet. */
  async values(topic: string): Promise<string[]> {
    return (await this.records(topic)).map(({ value }) => value);
  }

  /** All records of a topic, in order within each partition. */
  async records(topic: string): Promise<StoredRecord[]> {
    const groupId = randomBytes(8).toString("hex");
    // The first group has to wait until Kafka has made the topic in which it keeps groups.
    const retry = { retries: 100, retryDelay: 100 };
    const options = { clientId: groupId, bootstrapBrokers: [this.broker], ...retry };
    const admin = new Admin(options);
    const topics = await admin.listTopics();
    await admin.close();
    if (!topics.includes(topic)) return [];
    const consumer = new Consumer({ groupId, ...options });
    const records: StoredRecord[] = [];
    const ends = (await consumer.listOffsets({ topics: [topic] })).get(topic) ?? [];
    const end = ends.reduce((sum, one) => sum + one, 0n);
    // A topic is there as soon as somebody asks for it; the stream would wait for its first record.
    if (end > 0n) {
      const stream = await consumer.consume({ topics: [topic], mode: "earliest", autocommit: false });
      for await (const { partition, key, value } of stream) {
        records.push({ partition, key: key ?? null, value: value.toString() });
        if (records.length === Number(end)) break;
      }
    }
    await consumer.close(true);
    return records;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#gate.close();
    await this.kill();
    await rm(this.#folder, { recursive: true, force: true });
  }
}
