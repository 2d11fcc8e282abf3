-- goto continue, table.sort, and a function that takes the whole object.
local function problems(route)
  local found = {}
  for _, gateway in ipairs(route.status.gateways) do
    if gateway.conditions then
      if gateway.generation < route.metadata.generation then goto continue end
      for _, condition in pairs(gateway.conditions) do
        if condition.status == "True" then goto continue end
        table.insert(found, gateway.name .. ": " .. condition.message)
        ::continue::
      end
      ::continue::
    end
  end
  table.sort(found)
  return found
end

if obj.status == nil then
  return { status = "Progressing" }
end
local found = problems(obj)
return { status = table.getn(found) == 0 and "Healthy" or "Degraded", message = table.concat(found, "; ") }
