version: 2
description:
  en: Move `maxPods` to `limits.pods`.
conversions:
  - if has("maxPods") then .limits.pods = .maxPods | del(.maxPods) end
