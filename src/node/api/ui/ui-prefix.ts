/** The path under which a node serves its web UI. */
export const UI_PREFIX = "/ui/";
