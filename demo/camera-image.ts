import { crc32, deflateSync } from "node:zlib";
import { SeededRandom } from "../src/foundation/base/mod.ts";

const [width, height] = [320, 180];

type Color = readonly [red: number, green: number, blue: number];

/** Draws a house as a PNG file of about 60 KB. Sensor noise makes it as large as a real snapshot. */
export function cameraImage(): Buffer {
  const random = new SeededRandom(1);
  // Each row begins with its filter type, which is 0: none.
  const rowBytes = 1 + width * 3;
  const rows = Buffer.alloc(rowBytes * height);
  for (let y = 0; y < height; y++) {
    for (let x = 0; x < width; x++) {
      const noise = random.below(16);
      rows.set(
        colorAt(x, y).map((value) => value + noise),
        y * rowBytes + 1 + x * 3,
      );
    }
  }
  // 8 bits per channel, RGB.
  const header = Buffer.concat([uint32(width), uint32(height), Buffer.from([8, 2, 0, 0, 0])]);
  const signature = Buffer.from("89504e470d0a1a0a", "hex");
  return Buffer.concat([
    signature,
    chunk("IHDR", header),
    chunk("IDAT", deflateSync(rows)),
    chunk("IEND", Buffer.of()),
  ]);
}

function colorAt(x: number, y: number): Color {
  const fromCenter = Math.abs(x - 140);
  if (y >= 145) return [70, 130, 70];
  if (y >= 105 && fromCenter < 11) return [90, 55, 35];
  if (y >= 98 && y < 120 && fromCenter > 25 && fromCenter < 47) return [235, 210, 110];
  if (y >= 85 && fromCenter < 60) return [225, 215, 195];
  if (y < 85 && fromCenter < (y - 40) * 1.6) return [160, 65, 50];
  if (Math.hypot(x - 270, y - 38) < 17) return [238, 215, 90];
  return [90 + (y >> 1), 150 + (y >> 2), 225];
}

function chunk(type: string, data: Buffer): Buffer {
  const body = Buffer.concat([Buffer.from(type), data]);
  return Buffer.concat([uint32(data.length), body, uint32(crc32(body))]);
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}
