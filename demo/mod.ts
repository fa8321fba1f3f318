/**
 * The demo: a broker with a simulated home and factory, including the faults that operators look for. `npm run demo`
 * runs it, and the dashboard's tests use it.
 */
export { type Scale, scene } from "./scene.ts";
export { type Demo, type DemoOptions, startDemo } from "./start-demo.ts";
