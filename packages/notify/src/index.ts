export { testNotification } from "./notification.ts";
export { Notifier } from "./notifier.ts";
export { readNotifyFile } from "./notify-file.ts";
export { send } from "./send.ts";
