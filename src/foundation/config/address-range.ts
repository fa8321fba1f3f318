import { BlockList, isIP } from "node:net";
import { finishNow, type Steps, unmappedAddress } from "../base/mod.ts";

/** A CIDR range. */
export interface AddressRange {
  readonly address: string;
  readonly prefix: number;
  readonly family: "ipv4" | "ipv6";
}

/** Reads an IP address or a range (`10.0.0.0/8`, `fd00::/8`); null if the text is neither. */
export function parseAddressRange(text: string): AddressRange | null {
  const [address = "", bits, ...more] = text.split("/");
  const version = isIP(address);
  if (version === 0 || address.includes("%") || more.length > 0) return null;
  const prefixMax = version === 4 ? 32 : 128;
  if (bits !== undefined && !/^\d{1,3}$/.test(bits)) return null;
  const prefix = bits === undefined ? prefixMax : Number(bits);
  return prefix > prefixMax ? null : { address, prefix, family: version === 4 ? "ipv4" : "ipv6" };
}

/** Creates a matcher for the ranges. IPv4 ranges also match IPv4-mapped IPv6 addresses. */
export function addressMatcher(ranges: readonly string[]): (address: string) => boolean {
  return finishNow(matchAddresses(ranges));
}

/** Creates a matcher incrementally, for thousands of ranges. */
export function* matchAddresses(ranges: readonly string[]): Steps<(address: string) => boolean> {
  const list = new BlockList();
  for (const text of ranges) {
    yield;
    const range = parseAddressRange(text);
    if (range !== null) list.addSubnet(range.address, range.prefix, range.family);
  }
  return (address) => {
    const plain = unmappedAddress(address);
    const version = isIP(plain);
    return version !== 0 && list.check(plain, version === 4 ? "ipv4" : "ipv6");
  };
}
