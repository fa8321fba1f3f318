// Compiles the schemas of a route on its first request. Compiling all of them would delay the start by a second.
import { AjvCompiler, type BuildCompilerFromPool } from "@fastify/ajv-compiler";
import { type Serializer, SerializerSelector } from "@fastify/fast-json-stringify-compiler";
import type { FastifyServerOptions } from "fastify";

type Compilers = NonNullable<NonNullable<FastifyServerOptions["schemaController"]>["compilersFactory"]>;
type Validator = ReturnType<ReturnType<BuildCompilerFromPool>>;

/** Fastify's default compilers, each deferred until its result is first called. */
export function lazyCompilers(): Compilers {
  const validators = AjvCompiler();
  const serializers = SerializerSelector();
  const buildValidator =
    (...settings: Parameters<typeof validators>) =>
    (route: Parameters<ReturnType<typeof validators>>[0]) => {
      let validator: Validator | undefined;
      return (data: unknown) => validate((validator ??= validators(...settings)(route)), data);
    };
  return {
    // Fastify's type demands all properties of an Ajv function, although it accepts any function.
    buildValidator: buildValidator as unknown as typeof validators,
    buildSerializer: (schemas, options) => (route) => {
      let serialize: Serializer | undefined;
      return (data: unknown) => (serialize ??= serializers(schemas, options)(route))(data);
    },
  };
}

/** Returns the result in the form that Fastify expects from a custom validator. */
function validate(validator: Validator, data: unknown): true | { value: unknown } | { error: unknown } {
  // Ajv writes a coerced root value to its parent.
  const parent = { value: data };
  const context = {
    parentData: parent,
    parentDataProperty: "value",
    instancePath: "",
    rootData: data,
    dynamicAnchors: {},
  };
  if (validator(data, context as Parameters<Validator>[1]) !== true) return { error: validator.errors };
  return parent.value === data || parent;
}
