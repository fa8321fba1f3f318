import { eachMessage, Message } from "./akasa";
export { akasa_1_alloc } from "./akasa";

/** The rule. Called once for each message. */
function onMessage(message: Message): void {
  if (message.clearsRetained) return;
  const celsius = message.number("celsius");
  // 0x99: Payload format invalid.
  if (isNaN(celsius)) return message.refuse(0x99);
  message.write('{"celsius":').writeNumber(celsius, 1);
  message
    .write(',"fahrenheit":')
    .writeNumber(celsius * 1.8 + 32, 1)
    .write("}");
}

export function akasa_1_run(at: usize, _bytes: i32): i64 {
  return eachMessage(at, onMessage);
}
