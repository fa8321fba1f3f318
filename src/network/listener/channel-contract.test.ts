import { after, describe } from "node:test";
import { TestAuthority } from "../../../test/kit/test-certificates.ts";
import { endsProperly } from "../../../test/contract/transport/closing.ts";
import { keepsOrder } from "../../../test/contract/transport/order.ts";
import { bearsSlowPeers } from "../../../test/contract/transport/slow-peer.ts";
import { listenerKinds } from "../../../test/contract/listener/listener-wire.ts";

const authority = new TestAuthority();
after(() => authority[Symbol.dispose]());

for (const kind of listenerKinds(authority)) {
  describe(`a channel over ${kind.name}`, { skip: kind.skip ?? false }, () => {
    keepsOrder(kind);
    endsProperly(kind);
    bearsSlowPeers(kind);
  });
}
