import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";

/** What is wrong, and what to do. Commands and keys are in backticks. */
export type ProblemText = readonly [summary: string, remedy: string];

/** Translates a problem. Commands get the quotes of the English remedy, which suit the broker's system. */
export function chineseProblem({ kind, remedy }: Pick<ApiSchemas["Alert"], "kind" | "remedy">): ProblemText {
  const commands = new Map(remedy.match(code)?.map((command) => [unquoted(command), command]));
  const [summary, translated] = chineseProblems[kind];
  return [summary, translated.replaceAll(code, (command) => commands.get(unquoted(command)) ?? command)];
}

const code = /`[^`]*`/g;

function unquoted(command: string): string {
  return command.replaceAll(/['"]/g, "");
}

/** Translates the table of problems. The English texts come from the broker. */
const chineseProblems: Readonly<Record<ApiSchemas["Alert"]["kind"], ProblemText>> = {
  storeFailing: [
    "存储已满或出错，持久化写入会被拒绝。",
    "请删除消息、释放 `data_dir` 的空间或调高 `max_store_bytes`。磁盘错误见日志。",
  ],
  storeAlmostFull: ["存储即将写满。", "请删除消息、释放 `data_dir` 的空间或调高 `max_store_bytes`。"],
  storeCorrupt: [
    "存储中有无法自动修复的损坏数据。",
    "原因见日志。请释放磁盘空间，或停止服务后运行 `akasa repair` 或从备份恢复。",
  ],
  storeRepaired: [
    "存储曾损坏，现已修复。",
    "请检查磁盘。用 `akasa repair DATA_DIR --report` 查看丢失的数据，再用 `--acknowledge` 确认。",
  ],
  storeLostData: ["启动时发现已确认的数据丢失。", "请检查磁盘，必要时从备份恢复。重启后此提示消失。"],
  queueFull: ["队列已满，发布会被拒绝。", "请增加消费者，或用 `akasa queues update` 调高上限。"],
  queueFailing: [
    "队列正在重试失败的消息。",
    "请用 `akasa queues failures` 查看，然后修复消费者或使用 `akasa queues skip`。",
  ],
  groupFailing: [
    "消费组中失败的消息阻塞了同键的消息。",
    "请用 `akasa streams failures` 查看，然后修复成员或使用 `akasa streams skip`。",
  ],
  queueDeadLetters: ["队列中有死信。", "请用 `akasa queues dead-letters` 查看，然后重试或删除。"],
  streamReaderSkips: [
    "消息流中的消息在被读取前已删除或损坏。",
    "请用 `akasa streams readers` 查找慢的读取者，或调高上限。",
  ],
  streamDrift: ["各节点为消息流配置的上限不一致。", "请统一各节点的设置，然后运行 `akasa reload`。"],
  noFaultTolerance: ["存储节点太少，集群无法容错。", "请至少运行三个存储节点。"],
  singlePointOfFailure: [
    "再有一台机器故障，集群就会停止。",
    "请启动或更换已停机的机器。两个存储节点需要一个见证节点或第三个节点。使用浮动地址时，两个节点都必须运行 keepalived。",
  ],
  nodeKeysPending: [
    "集群密钥尚未更换完毕，已移除机器的密钥仍然有效。",
    "请启动、升级或移除 `akasa cluster status` 列出的机器。",
  ],
  addressUnassigned: [
    "没有任何运行中的节点持有浮动地址，设备无法连接。",
    "请检查两个节点上的 keepalived 是否在运行，以及网卡、地址和就绪检查 URL 是否正确。",
  ],
  noLeader: [
    "集群没有领导者，持久化写入会被拒绝。",
    "请启动多数 etcd 成员。若已永久丢失，请使用 `akasa cluster recover`。",
  ],
  nodePartitioned: [
    "本节点无法连接多数节点，因此拒绝持久化写入。",
    "请检查节点之间的网络，并确认多数存储节点正在运行。",
  ],
  linkSlow: ["到某个集群节点的链路缓慢或停滞。", "请检查节点之间的带宽和丢包情况，以及对方节点的负载。"],
  nodeUnreachable: ["本节点无法连接某个集群节点。", "请检查节点之间的网络和防火墙。"],
  nodeDown: [
    "集群节点已停止。",
    "请启动节点并查看日志。如需更换机器，请运行 `akasa cluster token`，再在新机器上运行 `akasa cluster join ADDRESS --token -`；地址不同时加 `--replace NODE`。",
  ],
  singleCopy: [
    "集群的数据只有一份副本。若该节点的磁盘损坏，已确认的消息将会丢失。",
    "请启动或更换另一个存储节点。在此之前，请用 `akasa backup --complete` 备份。",
  ],
  logFull: [
    "复制日志已满，持久化写入会被拒绝。",
    "请启动或更换已停止的存储节点。设置 `cluster.allow_single_copy` 后，单个节点可以不限时地继续运行。",
  ],
  logFilling: [
    "存储节点停机期间复制日志持续增长，写满后将拒绝持久化写入。",
    "请启动或更换已停止的存储节点。设置 `cluster.allow_single_copy` 后，单个节点可以不限时地继续运行。",
  ],
  nodeNotReady: ["本节点尚未就绪。", "请排除 `akasa cluster status` 显示的原因。"],
  nodeDraining: ["集群节点正在排空。", "维护结束后，请重启该节点或运行 `akasa cluster drain --cancel`。"],
  nodeBehind: ["集群节点的复制延迟过高。", "请检查该节点的磁盘、CPU 和网络。"],
  nodeClock: ["集群节点的时钟偏差超过一秒。", "请用 NTP 同步时钟。"],
  nodeDrift: ["集群节点存在配置漂移。", "请修正 `akasa cluster status` 指出的文件或设置。"],
  nodeRefused: ["有机器未能加入集群。", "请排除 `akasa cluster status` 显示的原因。"],
  etcdUnhealthy: ["etcd 成员状态异常。", "请用 `akasa cluster status` 找到该成员，并检查其磁盘和日志。"],
  etcdRestarted: ["本节点的 etcd 成员意外退出。", "原因见日志。请检查节点的内存和磁盘。"],
  storeReplaced: ["本节点的存储已损坏，并已由副本替换。", "请检查节点的磁盘。重启后此提示消失。"],
  certificateMissing: ["自动 TLS 尚无证书，TLS 客户端无法连接。", "首次申请最多需要一分钟。若申请失败，原因见日志。"],
  certificateExpired: ["服务器出示的证书已过期。", "请替换证书文件，服务器会自动重新加载。"],
  certificateExpiring: [
    "证书将在 14 天内过期或已过期。",
    "请续期证书。指标 `akasa_certificate_expiring` 会给出文件名。",
  ],
  certificateRenewalFailed: [
    "本地 CA 签发的服务器证书需要续期，但无法续期。",
    "若 CA 私钥离线保存，请运行 `akasa ca renew --ca-key FILE`。否则原因见日志。",
  ],
  deviceCertificatesExpiring: [
    "有设备证书已过期或将在 30 天内过期。",
    "`akasa ca list --expiring` 可列出这些证书。请运行 `akasa ca renew --expiring` 并安装新证书，或删除相应用户。",
  ],
  deviceOutsideTenant: [
    "某租户的用户持有设备证书，而该证书会在租户之外登录。",
    "请运行 `akasa ca renew NAME --tenant TENANT`，安装新证书，再按命令的提示吊销旧证书。暂停租户不会终止这种访问。",
  ],
  deviceCrlOutdated: [
    "设备 CA 的 CRL 无法更新，代理可能会接受已吊销的设备。",
    "原因见日志。若 CA 私钥离线保存，请运行 `akasa ca crl --ca-key FILE`；若没有代理使用 `crl.pem`，可将其删除。",
  ],
  acmeOrderFailed: [
    "上一次证书申请失败。",
    "原因见日志。请检查 DNS 记录以及 CA 能否访问 `acme.addr`。1024 以下的端口需要 CAP_NET_BIND_SERVICE。",
  ],
  acmeSyncFailed: [
    "自动 TLS 无法在本节点保存状态或响应验证。",
    "原因见日志。请确认 `data_dir` 可写，且服务器能监听 `acme.addr`。",
  ],
  flowQueueFull: ["数据流的队列即将写满。", "请恢复或加快目标系统，或调高队列上限。"],
  flowDeadLettersFull: [
    "数据流的死信队列已满，被拒绝的消息会被丢弃。",
    "请用 `akasa flows dead-letters` 查看，然后重试或删除。",
  ],
  flowPaused: ["数据流因错误而暂停。", "请修正 `akasa flows` 显示的错误，然后运行 `akasa flows resume`。"],
  flowRetrying: ["数据流无法写入目标系统。", "请修正 `akasa flows` 显示的错误。消息仍在排队。"],
  flowFailing: [
    "数据流中失败的消息阻塞了同主题的消息。",
    "请用 `akasa flows failures` 查看，然后修复目标系统或使用 `akasa flows skip`。",
  ],
  flowDeadLetters: [
    "数据流存在死信。",
    "请用 `akasa flows failures` 查看，修正数据流后运行 `akasa flows retry`，或删除死信。",
  ],
  flowWindowsFull: [
    "数据流正在淘汰窗口或受监视的键，结果或告警缺失或不完整。",
    "请调高 `window` 或 `silence` 步骤的 `max_bytes`，或精简其 `value`，并查看死信。",
  ],
  flowIdUnused: [
    "数据流窗口的 `id` 不起作用，重发的读数会被重复计算。",
    "添加读取设备时间的 `time` 步骤，或设置 `max_resent_readings`，或删除 `id`。",
  ],
  flowReadingsLate: [
    "数据流收到了对其窗口来说过迟的读数。",
    "这些读数已成为死信。请检查相应设备的时钟，或调大窗口的 `max_lateness_seconds`。",
  ],
  flowSlow: ["数据流落后超过两分钟。", "请加快目标系统，或增大批次。"],
  flowStreamUnreadable: ["数据流无法读取消息流。", "请创建该消息流，或修正 `akasa flows` 显示的错误。"],
  flowInvalid: ["数据流的文件或其连接文件有误。", "请修正 `akasa flows` 显示的错误。"],
  flowOrphaned: ["数据流存在孤立队列。", "请恢复数据流的文件，或使用 `akasa flows move` 或 `akasa flows delete`。"],
  flowMoving: ["队列迁移期间，数据流暂停写入。", "请等待迁移完成。若一直未完成，请查看日志。"],
  messagesDropped: [
    "消息正在被丢弃。",
    "请调高相应的上限，或修复订阅者或钩子。然后运行 `akasa losses clear`；若丢失符合预期，请运行 `akasa losses accept`。QoS 0 消息的丢弃和被拒收的消息在一分钟后不再报告。",
  ],
  pluginProblem: ["插件报告了问题。", "请查看日志和该插件的文档。"],
  packageMissing: [
    "运行中的钩子或插件所需的软件包，或提供目标系统的插件的文件已不存在，崩溃或故障转移后分片或数据流将无法启动。",
    "请恢复该软件包或文件，或移除对它的使用后运行 `akasa reload`。",
  ],
  shardMissing: ["分片无法启动，其会话的客户端会被拒绝。", "请修正日志中的错误。服务会自动重试。"],
  singleCopyUndecided: [
    "一个节点长时间停机时，另一个节点将停止接受持久化写入。",
    "请在两个节点上设置 `cluster.allow_single_copy` 并依次重启：`true` 表示以单份数据继续运行，`false` 保持现有行为。",
  ],
  publishDenied: [
    "被拒绝的消息已丢弃，而 MQTT 无法通知发布者。",
    "请修正客户端的主题，或在拒绝它的规则之前允许该客户端使用该主题。然后运行 `akasa losses clear`；若丢失符合预期，请运行 `akasa losses accept`。",
  ],
  sessionRefused: [
    "客户端被拒绝，因为其客户端标识符的会话属于其他用户。",
    "若设备更换了用户，请运行 `akasa sessions release CLIENT --to USER`；否则请为其分配独立的客户端标识符。",
  ],
  audienceRefused: [
    "令牌被拒绝，因为令牌指定了受众，而认证器没有。",
    "若这些令牌确实用于此代理，请将 `jwt` 认证器的 `audience` 设为其受众，然后重启。",
  ],
  originRefused: [
    "来自其他主机的网页在回环地址上的匿名登录被拒绝。",
    "若信任该网页，请将其来源加入监听器的 `allowed_origins`，然后运行 `akasa reload`。",
  ],
  scrapeRefused: [
    "其他机器读取指标被拒绝，因为指标包含租户名称。",
    "请用 `akasa api-keys create prometheus --role viewer` 为抓取程序创建密钥，或设置 `listeners.http.metrics_require_key: false`。",
  ],
  hookUndecided: [
    "钩子未对访问权限给出结论，请求因此被拒绝。",
    "请让钩子的每条路径都返回 `true` 或 `false`，然后运行 `akasa reload`。",
  ],
  willHookFailed: [
    "钩子处理遗嘱时失败，或拦下了遗嘱。",
    "遗嘱会经过 `beforePublish` 钩子。若要豁免，请在 `message.will` 为 true 时提前返回，然后运行 `akasa reload`。",
  ],
  usersIgnored: [
    "托管密码文件已被其他认证器取代，其中的用户无法登录。",
    "请将 `auth.password_file` 设为该文件；若不再需要这些用户，请删除文件。然后重启。",
  ],
  publishRefused: [
    "被拒绝的消息已丢弃，而 MQTT 无法通知其发布者。",
    "请修正客户端的消息，或修正规则、Schema 或钩子。然后运行 `akasa losses clear`；若丢失符合预期，请运行 `akasa losses accept`。",
  ],
  sessionQueueFilling: [
    "某个客户端的队列已用去四分之三的空间，用尽后将按 `when_queue_full` 处理。",
    "请让该客户端重新连接；如果它已不再使用，请删除其会话。要保留更多消息，请增加磁盘空间或内存，或调高已设置的上限。",
  ],
  publisherWaiting: [
    "MQTT 3 发布者在等待已满的队列，发给其他订阅者的消息也因此滞留。",
    "请让该订阅者重新连接，或删除其会话。为避免一个订阅者拖延其他订阅者，请使用 MQTT 5 发布，或设置 `message_expiry`。",
  ],
  subscriptionDenied: [
    "访问规则现在禁止了一个已有的订阅，而 MQTT 无法通知其客户端。",
    "请在拒绝它的规则之前允许该客户端使用该过滤器，或删除该订阅。然后运行 `akasa losses clear`；若丢失符合预期，请运行 `akasa losses accept`。",
  ],
  workerDenied: [
    "任务在等待，因为工作者或消费组成员无权接收。",
    "除非队列设置了 `min_worker_qos: 0`，工作者必须以 QoS 1 订阅。" +
      "若被规则拒绝，请在该规则之前，仅允许该工作者的用户订阅 `$queue/NAME` 或 `$stream/NAME`，以及任务的主题。订阅已被拒绝的工作者必须重新订阅。" +
      "然后运行 `akasa losses clear`；若丢失符合预期，请运行 `akasa losses accept`。",
  ],
  destinationMissing: [
    "客户端订阅的队列或消息流不存在。",
    "请修正客户端的过滤器，或运行 `akasa queues create` 或 `akasa streams create`。" +
      "在 shell 中，请为过滤器加上引号：`akasa sub -t '$queue/NAME'`。",
  ],
  listenerDown: ["监听器未能打开。", "错误见日志。请释放地址或修正监听器，然后运行 `akasa reload`。"],
  crlUnusable: [
    "某个 CA 的 CRL 缺失或已过期，其客户端证书会被拒绝。",
    "请在 `crl_file` 中为 `ca_file` 的每个 CA 放入有效的 CRL，服务器会自动重新加载。",
  ],
  connectionLimit: ["已达到全局上限，新连接会被拒绝。", "请调高 `akasa status` 指出的上限，或降低负载。"],
  authenticatorDown: ["认证后端不可用。", "请恢复日志中指出的服务。依赖它的登录会被拒绝。"],
  reloadFailed: [
    "文件重新加载失败，修改尚未生效。",
    "请修正日志中的错误，然后运行 `akasa reload`，否则下次启动可能失败。",
  ],
  shardCrashed: ["分片崩溃并已被替换。", "错误见日志。请检查阻塞或抛出异常的钩子，否则请报告缺陷。"],
  ruleFailing: ["规则执行失败。", "默认情况下，相关消息会被拒绝。`akasa rules` 会显示最近的错误以及需要提高的限制。"],
  hookErrors: ["钩子出错。", "首个错误见日志。请修正钩子，然后运行 `akasa reload`。"],
  eventLoopLate: ["事件循环延迟超过 100 毫秒。", "请用 `akasa top` 查找发送过快的客户端，检查耗时的钩子，或增加分片。"],
  clientsAwaitMemory: [
    "客户端正在等待内存，以接收排队的消息。",
    "较慢的客户端接收完毕后即可继续。如果持续出现，请增加内存或发送较小的消息。",
  ],
  memoryBudgetLow: ["内存预算即将用尽。", "请增加内存，或删除会话和保留消息。`akasa clients` 会显示较长的队列。"],
  clientIdConflict: ["多台设备使用同一个客户端标识符。", "它们会互相挤下线。请为每台设备分配独立的标识符。"],
  connectionsRefused: ["有连接被拒绝。", "`akasa clients --refused` 会列出客户端和原因。"],
};
