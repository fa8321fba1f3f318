import { type Command, InvalidArgumentError, Option } from "commander";
import { keyTypes } from "../../../network/ca/mod.ts";
import type { CaOptions } from "../ca/ca-options.ts";
import { issueDevices, listDevices, revokeDevices } from "../ca/device-certificates.ts";
import { addNames, removeNames, renewCertificates, showAuthorities } from "../ca/server-certificates.ts";
import { hostList } from "../init/init-options.ts";

const more = `
Examples:
  akasa ca add-name 192.168.1.9             make the server certificate valid for another address
  akasa ca issue pump-7                     write devices/pump-7.crt and devices/pump-7.key
  akasa ca issue meter- --count 1000        meter-0001 to meter-1000
  akasa ca issue pump-8 --csr pump.csr      certify a key that stays on the device
  akasa ca revoke pump-7                    refuse and disconnect the device, in a cluster on all nodes

The commands work on the data directory, whether or not the broker runs. A running broker needs no restart.
`;

/** `akasa ca` */
export function addCa(program: Command): void {
  const ca = program
    .command("ca")
    .description("Manage the local CAs: the server's names, and device certificates.")
    .addHelpText("after", more);
  const add = (name: string, description: string): Command =>
    ca
      .command(name, { isDefault: name === "show" })
      .description(description)
      .option("--data-dir <folder>", "the broker's data directory")
      .option("--json", "print JSON");
  const addSigning = (name: string, description: string): Command =>
    add(name, description).option("--ca-key <file>", "the CA's key, if it is kept offline");
  add("show", "Show the CAs and the server certificate.").action(showAuthorities);
  addSigning("add-name", "Add names to the server certificate.")
    .argument("<names...>", "host names or IP addresses", hostList)
    .action(addNames);
  addSigning("remove-name", "Remove names from the server certificate.")
    .argument("<names...>", "host names or IP addresses", hostList)
    .action(removeNames);
  addSigning("renew", "Renew the server certificate now.")
    .option("--new-key", "replace the server's keys, which locks out devices that pin a key")
    .action((options: CaOptions & { readonly newKey?: boolean }) =>
      renewCertificates(options, { replacesKeys: options.newKey === true }),
    );
  addSigning("issue", "Issue device certificates.")
    .argument("<names...>", "the user names of the devices; with --count, their common prefix")
    .option("--count <number>", "number the devices, and skip those that ever had a certificate", upTo(100_000))
    .addOption(new Option("--csr <file>", "take the key from a signing request").conflicts(["count", "keyType"]))
    .addOption(new Option("--key-type <type>", "the type of the new keys").choices(keyTypes).default("ecdsa"))
    .option("--days <number>", "the lifetime, which ends with the CA's at the latest", upTo(7305), 3650)
    .option("-o, --output <folder>", "where to write the files", "devices")
    .action(issueDevices);
  add("list", "List the device certificates.").action(listDevices);
  add("revoke", "Revoke all certificates of devices, and disconnect the devices.")
    .argument("<names...>", "as shown by akasa ca list")
    .option("--serial", "the arguments are the serial numbers of single certificates")
    .action(revokeDevices);
}

function upTo(max: number): (text: string) => number {
  return (text) => {
    if (/^\d+$/.test(text) && Number(text) >= 1 && Number(text) <= max) return Number(text);
    throw new InvalidArgumentError(`Expected an integer from 1 to ${max}.`);
  };
}
