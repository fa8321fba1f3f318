const head = '"id": id, "topic": topic, "clientId": clientId, "at": at';

/** The expression for the JSON document of a message. A payload that is not UTF-8 is base64 under its own key. */
export const defaultDocument: string = `isText ? {${head}, "payload": text} : {${head}, "payloadBase64": raw}`;
