import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "../../../foundation/base/mod.ts";
import type { TopicName } from "../../../foundation/protocol/mod.ts";
import { allowed, type Permissions } from "../authorizer.ts";
import { EmqxAccess } from "./emqx-access.ts";

const openFile: Permissions = {
  mayConnect: () => allowed,
  mayPublish: () => allowed,
  maySubscribe: () => allowed,
  mayReceive: () => true,
};

test("with acl_url, a stream hides the topics that the login's rules do not allow", () => {
  const rules = [{ kind: "allow", action: "all", filter: "own", isLiteral: false }] as const;
  const service = { cached: () => null, lookUp: () => Promise.resolve(null) };
  const permissions = new EmqxAccess({ isSuperuser: false, rules }, service, new ManualClock()).extend(openFile);
  assert.equal(permissions.hides?.("other" as TopicName), true);
  assert.equal(permissions.hides("own" as TopicName), false);
});
