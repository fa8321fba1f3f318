// Five rules in AssemblyScript, written without regard for fuel. The first topic level selects the rule.
import { JSON } from "assemblyscript-json/assembly";
import { eachMessage, Message } from "./akasa";
export { akasa_1_alloc } from "./akasa";

const statuses = new Map<string, string>();
const windows = new Map<string, f64[]>();

function celsiusOf(reading: JSON.Obj): f64 {
  return parseFloat(reading.get("celsius")!.stringify());
}

function onMessage(m: Message): void {
  const rule = m.topic.split("/")[0];
  const device = m.topic.split("/")[1];
  if (rule == "label") {
    m.text = '{"machine":"' + device + '"}';
    return;
  }
  const reading = <JSON.Obj>JSON.parse(m.text);
  const status = reading.getString("status")!.valueOf();
  if (rule == "convert") {
    reading.set("fahrenheit", celsiusOf(reading) * 1.8 + 32);
    m.text = reading.stringify();
  } else if (rule == "changes") {
    if (statuses.has(device) && statuses.get(device) == status) m.drop();
    statuses.set(device, status);
  } else if (rule == "average") {
    const window = windows.has(device) ? windows.get(device).slice(-9) : new Array<f64>();
    window.push(celsiusOf(reading));
    windows.set(device, window);
    m.text = `{"mean":${window.reduce<f64>((sum, value) => sum + value, 0) / window.length}}`;
  } else {
    m.topic = ["status", status.toLowerCase(), device].join("/");
  }
}

export function akasa_1_run(at: usize, _bytes: i32): i64 {
  return eachMessage(at, onMessage);
}
