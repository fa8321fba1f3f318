// The flow module with which models.ts compares a model rule. It is written like the module of examples/onnx.
import { readFile } from "node:fs/promises";
import { env, InferenceSession, Tensor } from "onnxruntime-web";

import type { FlowModule } from "../../src/mod.ts";

export async function open({ model }: { readonly model: string }): Promise<FlowModule> {
  env.wasm.numThreads = 1;
  const session = await InferenceSession.create(await readFile(model), { logSeverityLevel: 3 });
  const { name, shape } = session.inputMetadata[0] as InferenceSession.TensorValueMetadata;
  const dims = shape.slice(1).map(Number);
  const size = dims.reduce((product, each) => product * each);
  return {
    async run(messages) {
      const input = new Float32Array(messages.length * size);
      for (const [index, { payload }] of messages.entries()) {
        const { samples } = JSON.parse(payload.toString()) as { readonly samples: readonly number[] };
        if (samples.length !== size || !samples.every(Number.isFinite)) throw new TypeError("invalid samples");
        input.set(samples, index * size);
      }
      const [output] = Object.values(await session.run({ [name]: new Tensor(input, [messages.length, ...dims]) }));
      const scores = output?.data as Float32Array;
      const classes = scores.length / messages.length;
      return messages.map((message, index) => {
        const row = scores.subarray(index * classes, (index + 1) * classes);
        return { ...message, payload: { class: row.indexOf(Math.max(...row)) } };
      });
    },
  };
}
