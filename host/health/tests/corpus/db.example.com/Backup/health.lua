-- The open libraries: string, math and os.
local function seconds(text)
  local year, month, day, hour, min, sec = text:match("^(%d+)-(%d+)-(%d+)T(%d+):(%d+):(%d+)Z$")
  return os.time({ year = year, month = month, day = day, hour = hour, min = min, sec = sec })
end

if obj.status == nil or obj.status.finishedAt == nil then
  return { status = "Progressing", message = "running" }
end
local minutes = math.ceil((seconds(obj.status.finishedAt) - seconds(obj.status.startedAt)) / 60)
return {
  status = minutes > (obj.spec.maxMinutes or math.huge) and "Degraded" or "Healthy",
  message = string.format("took %d minutes", minutes),
}
