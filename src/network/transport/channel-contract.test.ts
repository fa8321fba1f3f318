import { describe } from "node:test";
import { endsProperly } from "../../../test/contract/transport/closing.ts";
import { keepsOrder } from "../../../test/contract/transport/order.ts";
import { nativeWireKinds } from "../../../test/contract/transport/native-wire.ts";
import { passesOn } from "../../../test/contract/transport/passing-on.ts";
import { bearsSlowPeers } from "../../../test/contract/transport/slow-peer.ts";
import { wireKinds } from "../../../test/contract/transport/wire.ts";

// What every transport promises, whatever carries the bytes. A new one is added to these lists and has to pass.
for (const kind of [...wireKinds, ...nativeWireKinds]) {
  describe(`a channel over ${kind.name}`, { skip: kind.skip ?? false }, () => {
    keepsOrder(kind);
    passesOn(kind);
    endsProperly(kind);
    bearsSlowPeers(kind);
  });
}
