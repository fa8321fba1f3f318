// Proxies such as nginx close a WebSocket after 60 idle seconds, which is also the default Keep Alive of most clients.
import type { Connection } from "../connection.ts";
import { ConnectionTimer } from "../connection-timer.ts";

const intervalSeconds = 30;

/** A device with a longer Keep Alive wants to sleep. */
const keepAliveSecondsMax = 90;

/** Keeps the WebSocket of an idle client open. */
export class WebSocketHeartbeat extends ConnectionTimer {
  /** Returns null if the client needs no heartbeat, or may not tolerate it. */
  static start(connection: Connection): WebSocketHeartbeat | null {
    const { upgrade } = connection.channel;
    const keepAliveSeconds = connection.keepAliveTimeoutMilliseconds / 1500;
    if (upgrade === null || keepAliveSeconds <= intervalSeconds || keepAliveSeconds > keepAliveSecondsMax) return null;
    // Minimal implementations send neither header. One of them, Paho for Java, fails on any Ping or Pong frame.
    if (!("origin" in upgrade.headers || "sec-websocket-extensions" in upgrade.headers)) return null;
    const heartbeat = new WebSocketHeartbeat(connection);
    heartbeat.wakeIn(intervalSeconds * 1000);
    return heartbeat;
  }

  onWheel(): void {
    this.connection.channel.sendHeartbeat();
    this.wakeIn(intervalSeconds * 1000);
  }
}
