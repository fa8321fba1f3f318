// Prints the commands and flags of the source tree in the working directory, as JSON. Runs in its own process, because
// it intercepts Commander to get the program without running it.
import { pathToFileURL } from "node:url";
import { Command } from "commander";
import { cliFile } from "./source-layout.ts";
import type { SurfaceItem } from "./surface.ts";

function* commandSurface(command: Command, parent: string): Generator<[string, SurfaceItem]> {
  for (const name of [command.name(), ...command.aliases()]) yield* surfaceUnder(`${parent} ${name}`, command);
}

function* surfaceUnder(name: string, command: Command): Generator<[string, SurfaceItem]> {
  const requires = [
    ...command.registeredArguments.flatMap(({ required }, index) => (required ? [`argument ${index + 1}`] : [])),
    ...command.options.flatMap(({ mandatory, long, flags }) => (mandatory ? [long ?? flags] : [])),
  ];
  yield [name, { offers: command.aliases().map((alias) => `alias ${alias}`), requires }];
  for (const [index, { variadic, argChoices }] of command.registeredArguments.entries()) {
    yield [`${name} argument ${index + 1}`, { offers: variadic ? ["several values"] : [], ...choicesOf(argChoices) }];
  }
  for (const option of command.options) {
    const offers = [
      ...(option.required || option.optional ? ["a value"] : []),
      ...(option.required ? [] : ["use without a value"]),
      ...(option.defaultValue === undefined ? [] : [`default ${JSON.stringify(option.defaultValue)}`]),
      ...(option.envVar === undefined ? [] : [`environment: ${option.envVar}`]),
    ];
    for (const flag of [option.short, option.long]) {
      if (flag !== undefined) yield [`${name} ${flag}`, { offers, ...choicesOf(option.argChoices) }];
    }
  }
  // Without a verb, the arguments and flags go to the default command. Commander has no getter for its name.
  const implied = command.commands.find((one) => one.name() === Reflect.get(command, "_defaultCommandName"));
  if (implied !== undefined) yield* [...surfaceUnder(name, implied)].slice(1);
  for (const subcommand of command.commands) yield* commandSurface(subcommand, name);
}

function choicesOf(choices: readonly string[] | undefined): SurfaceItem {
  return choices === undefined ? {} : { choices };
}

Command.prototype.parseAsync = function (this: Command): Promise<Command> {
  process.stdout.write(JSON.stringify([...commandSurface(this, "command")]));
  return Promise.resolve(this);
};
const program = pathToFileURL(cliFile(process.cwd(), "program.ts")).href;
const { run } = (await import(program)) as { run: (args: string[]) => Promise<number> };
process.exitCode = await run([]);
