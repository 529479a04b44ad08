/** The part of noVNC's documented API that the page uses. The package has no types. */
declare module "@novnc/novnc" {
  export default class RFB extends EventTarget {
    constructor(target: HTMLElement, channel: WebSocket);
    scaleViewport: boolean;
    focus(options?: FocusOptions): void;
    sendCredentials(credentials: { password: string }): void;
    sendCtrlAltDel(): void;
  }
}
