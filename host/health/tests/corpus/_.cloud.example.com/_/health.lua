-- One check for every kind of several groups, by conditions.
local by_type = {}
for _, condition in ipairs(obj.status and obj.status.conditions or {}) do
  by_type[condition.type] = condition
end
local synced, ready = by_type.Synced, by_type.Ready
if synced and synced.status == "False" then
  return { status = "Degraded", message = synced.reason .. ": " .. synced.message }
elseif ready and ready.status == "True" then
  return { status = "Healthy", message = ready.message }
end
return { status = "Progressing", message = obj.kind .. " is being provisioned" }
