import { defineTexts } from "../../ui/i18n.ts";

export const texts = defineTexts({
  en: {
    events: "Events",
    clientId: "Client",
    details: "Details",
    time: "Time",
    event: "Event",
    clientsAndMessages: "Clients and messages",
    log: "Broker log",
    level: "Level",
    nothingYet: "No events since this page was opened.",
  },
  zh: {
    events: "事件",
    clientId: "客户端",
    details: "详情",
    time: "时间",
    event: "事件",
    clientsAndMessages: "客户端和消息",
    log: "服务器日志",
    level: "级别",
    nothingYet: "打开本页以来没有事件。",
  },
});
