import { catchGroup } from "./catch-group.ts";

catchGroup("storage");
