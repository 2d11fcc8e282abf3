-- Argo CD health check for a Barbless Application. It needs no Lua library. See docs/guides/gitops.md.
local status = obj.status or {}
if status.observedGeneration == nil or status.observedGeneration ~= obj.metadata.generation then
  return { status = "Progressing", message = "Waiting for the operator to observe this generation" }
end

local active = {}
for _, condition in ipairs(status.conditions or {}) do
  if condition.status == "True" then
    active[condition.type] = condition
  end
end

local summary = status.summary or {}
local message = summary.message or ""
if (summary.tip or "") ~= "" then
  message = message .. " (" .. summary.tip .. ")"
end

-- Ready can be true at the same time: it describes the installed version, which may not be the one in Git.
if active.Stalled then
  local reason = active.Stalled.reason
  local awaitsApproval = reason == "AwaitingApproval" or reason == "ApprovalRequired"
  return { status = awaitsApproval and "Suspended" or "Degraded", message = message }
end
if active.Ready and not active.Reconciling then
  return { status = "Healthy", message = message }
end
return { status = "Progressing", message = message }
