import { defineTexts } from "../../ui/i18n.ts";

export const texts = defineTexts({
  en: {
    settings: "Settings",
    noFile: "The broker was started without a configuration file, so all settings have default values.",
    searchSettings: "Search",
    withDefaults: "Show defaults",
    setting: "Setting",
    value: "Value",
    line: "Line",
    default: "default",
  },
  zh: {
    settings: "设置",
    noFile: "服务器启动时没有使用配置文件：所有设置均为默认值。",
    searchSettings: "搜索",
    withDefaults: "包括配置文件中未设置的项",
    setting: "设置项",
    value: "值",
    line: "行号",
    default: "默认",
  },
});
