import { wireFormat } from "../../foundation/base/mod.ts";
import { formatVersion } from "../../storage/store/mod.ts";

/** The versions of the storage format and the cluster wire format that this build writes. */
export const formatVersions: { readonly storage: number; readonly wire: number } = {
  storage: formatVersion,
  wire: wireFormat,
};
