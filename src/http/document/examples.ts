/** Example JSON request bodies, by operation ID. */
export const requestExamples: Readonly<Record<string, unknown>> = {
  postSession: { userName: "ann", password: "correct horse battery staple" },
  postClusterDrain: { clientsPerSecond: 200 },
  postClusterNodes: { name: "node-4.example.com" },
  postMessages: { topic: "home/kitchen/light/set", payload: '{"state":"ON"}', qos: 1 },
  postFlowsByFlowMove: { to: "readings" },
  postRulesByRuleTry: { text: "refuse_unless: topic != 'legacy/status'\n" },
  postFlowsByFlowTry: { text: `from: ["sensors/#"]\nto: { topic: "'archive/' + topic" }\n` },
  putRetainedByTopic: { payload: "closed", qos: 1 },
  postExplain: { clientId: "panel", topic: "home/kitchen/temperature", qos: 1 },
  putBans: { name: "192.0.2.0/24", cause: "address", endsInSeconds: 3600 },
  postUsers: { users: [{ userName: "meter-1" }, { userName: "meter-2", tenant: "acme" }] },
  putUsersByUserName: { password: "correct horse battery staple" },
  putRatesByScopeByName: { messagesIn: 100, bytesIn: 65_536 },
  postOfflineSessionsEnd: { userName: "tablet", dryRun: true },
  postTopicsTree: { parent: "home", limit: 100 },
  postFlows: { name: "archive", values: { from: ["sensors/#"], to: { topic: "'archive/' + topic" } } },
  postConnections: { name: "webhook", values: { http: { url: "https://example.com/readings" } } },
  postRules: { name: "legacy", text: "refuse_unless: topic != 'legacy/status'\n" },
  postAccessRules: { effect: "allow", actions: ["publish"], topic: "meters/#", users: ["meter-1"] },
  postApiKeys: { name: "monitoring", role: "viewer" },
  postLogins: { name: "ann", password: "correct horse battery staple", role: "operator" },
};

/** Example JSON response bodies, by operation ID. */
export const responseExamples: Readonly<Record<string, unknown>> = {
  postMessages: { items: [{ outcome: "matched" }] },
  getBans: { items: [{ name: "192.0.2.0/24", cause: "address", endsInSeconds: 3540 }], next: null, incomplete: false },
  getUsers: { items: [{ userName: "meter-1", generated: true }], next: "meter-1", incomplete: false },
  getClientsByClientIdSubscriptions: {
    items: [{ filter: "home/#", qos: 1, noLocal: false, retainAsPublished: false, identifier: null }],
    next: null,
    incomplete: false,
  },
  getRetainedByTopic: {
    topic: "home/garage/door",
    qos: 1,
    payloadBytes: 6,
    payload: "closed",
    encoding: "text",
    contentType: null,
    userProperties: [],
    expiresInSeconds: null,
    publisherId: "garage",
  },
};
