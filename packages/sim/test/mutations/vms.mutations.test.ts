import { catchGroup } from "./catch-group.ts";

catchGroup("vms");
