import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { assertYields } from "../../../test/kit/count-work.ts";
import { needsOpenssl, TestAuthority } from "../../../test/kit/test-certificates.ts";
import { type Clock, finishNow, type LogFields, silentLogger, systemClock } from "../../foundation/base/mod.ts";
import { loadTlsFiles, type TlsFiles } from "./tls-files.ts";
import { TlsMaterial } from "./tls-material.ts";
import { TlsReload, warnAboutTlsFiles } from "./tls-reload.ts";

describe("TLS files", needsOpenssl, () => {
  const root = new TestAuthority("Root");
  const authority = new TestAuthority("Intermediate", root);
  after(() => {
    authority[Symbol.dispose]();
    root[Symbol.dispose]();
  });

  const { certFile, keyFile } = authority.server();
  const certificates = [{ certFile, keyFile }];
  const lists = [root.revoke("list"), authority.revoke("list")] as const;

  /** A file with the texts of others. */
  function joined(name: string, ...files: readonly string[]): string {
    const file = join(authority.folder, name);
    writeFileSync(file, files.map((other) => readFileSync(other, "utf8")).join(""));
    return file;
  }

  const caFile = joined("both.pem", root.caFile, authority.caFile);
  const crlFile = joined("lists.pem", ...lists);

  for (const [encoding, encode] of [
    ["UTF-8 with a byte-order mark", (text: string) => Buffer.from(`\uFEFF${text}`)],
    ["UTF-16", (text: string) => Buffer.from(`\uFEFF${text}`, "utf16le")],
  ] as const) {
    test(`certificates, keys, authorities and revocation lists may be in ${encoding}`, () => {
      const saved = (file: string): string => {
        const copy = `${file}.saved`;
        writeFileSync(copy, encode(readFileSync(file, "utf8")));
        return copy;
      };
      const files: TlsFiles = {
        certificates: [{ certFile: saved(certFile), keyFile: saved(keyFile) }],
        caFile: saved(caFile),
        crlFile: saved(crlFile),
      };
      const loaded = finishNow(loadTlsFiles(files));
      assert.equal(loaded.certificates[0]?.pem, readFileSync(certFile, "utf8"));
      assert.deepEqual([loaded.authorities.length, loaded.revocations.length], [2, 2]);
      TlsMaterial.load({ files, versionMin: "TLSv1.2", ticketSecret: null });
    });
  }

  test("clients are served while ten certificates and all authorities of a system are read again", async () => {
    const file = join(authority.folder, "all.pem");
    writeFileSync(file, authority.caPem.repeat(150));
    const files = {
      certificates: Array.from({ length: 10 }, () => ({ certFile, keyFile })),
      caFile: file,
      crlFile: null,
    };
    const settings = { files, versionMin: "TLSv1.2", ticketSecret: null } as const;
    await assertYields(() => TlsMaterial.loadInSlices(settings));
  });

  /** What the log says of revocation lists with this crl_file. */
  function warningsOf(crl: string | null, clock: Clock = systemClock): (readonly [string, unknown])[] {
    const warnings: [string, unknown][] = [];
    const warn = (message: string, fields: LogFields = {}): void => {
      if ("authorities" in fields) warnings.push([message.split(":", 1)[0] ?? "", fields["authorities"]]);
    };
    const files = { certificates, caFile, crlFile: crl };
    const material = TlsMaterial.load({ files, versionMin: "TLSv1.2", ticketSecret: null });
    warnAboutTlsFiles(material, { name: "mqtts", clock, logger: { ...silentLogger, warn } });
    return warnings;
  }

  test("an authority without a revocation list is named, as none of its clients gets in", () => {
    assert.deepEqual(warningsOf(null), []);
    assert.deepEqual(warningsOf(crlFile), []);
    assert.deepEqual(warningsOf(lists[1]), [["crl_file has no CRL for some CAs in ca_file", "CN=Root"]]);
  });

  test("authorities whose revocation lists have expired are named, as none of their clients gets in", () => {
    // The lists are for 30 days.
    const later = { ...systemClock, wallTime: () => systemClock.wallTime() + 31 * 86_400_000 };
    const expired = "CRLs in crl_file have expired";
    assert.deepEqual(warningsOf(crlFile, later), [[expired, "CN=Root; CN=Intermediate"]]);
    const earlier = { ...systemClock, wallTime: () => systemClock.wallTime() + 29 * 86_400_000 };
    assert.deepEqual(warningsOf(crlFile, earlier), []);
  });

  test("a revocation list that is replaced while its listener opens is reloaded", async () => {
    const files = { certificates, caFile, crlFile: joined("early.pem", lists[0]) };
    const settings = { files, versionMin: "TLSv1.2", ticketSecret: null } as const;
    const first = TlsMaterial.load(settings);
    joined("early.pem", ...lists);
    const { promise: reloaded, resolve: onChange } = Promise.withResolvers<TlsMaterial>();
    const reload = new TlsReload(first, {
      name: "mqtts",
      settings,
      clock: systemClock,
      logger: silentLogger,
      onChange,
    });
    const { digest } = await reloaded.finally(() => reload.close());
    assert.equal(digest, TlsMaterial.load(settings).digest);
  });
});
