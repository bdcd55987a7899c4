import { typeShare } from "./type-share.ts";

typeShare(import.meta.filename);
