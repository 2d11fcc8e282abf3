-- Everything that a script can reach besides its own globals. Each name is listed, so that a new version of Luau adds
-- nothing; each table is frozen; no function keeps state (which is why math.random is absent).
local open, now = ...

-- Length of the subject times length of the pattern. A plain search and a character class take that many steps
-- without checking the deadline.
local MATCH_STEPS = 2 ^ 26

local function pick(from, names, into)
  for name in string.gmatch(names, "%S+") do
    into[name] = assert(from[name], name)
  end
  return table.freeze(into)
end

local function bounded(search)
  return function(subject, pattern, ...)
    if type(subject) == "string" and type(pattern) == "string" and #subject * #pattern > MATCH_STEPS then
      error("pattern too long for a string of this length")
    end
    return search(subject, pattern, ...)
  end
end

-- gopher-lua formats with Go's fmt, in which %s and %v take any value. Absent fields are often formatted.
local function format(template, ...)
  local values = table.pack(...)
  for index = 1, values.n do
    if values[index] == nil or type(values[index]) == "boolean" then
      values[index] = tostring(values[index])
    end
  end
  return string.format(string.gsub(template, "%%.", { ["%v"] = "%s" }), unpack(values, 1, values.n))
end

-- gopher-lua reads a string without a point as an integer, so that a hash such as "123e45" is no number.
local function number(value, base)
  if type(value) == "string" and not base and string.find(value, "%a") and not string.find(value, "[.xX]") then
    return nil
  end
  return tonumber(value, base)
end

-- Each comparison is a call of a Lua function, so that the deadline is checked.
local function sort(list, less)
  table.sort(list, function(a, b)
    if less == nil then
      return a < b
    end
    return less(a, b)
  end)
end

-- As Go's time.Date in UTC: missing fields have gopher-lua's defaults, and fields out of range carry over.
local function time(date)
  if date == nil then
    return now()
  end
  local function field(name, default)
    return (math.modf(tonumber(rawget(date, name)) or default))
  end
  -- Years begin in March here, so that the leap day is their last.
  local months = field("year", -1) * 12 + field("month", -1) - 3
  local year, month = months // 12, months % 12
  local days = year * 365 + year // 4 - year // 100 + year // 400 + (153 * month + 2) // 5 + field("day", -1) - 719469
  return days * 86400 + field("hour", 12) * 3600 + field("min", 0) * 60 + field("sec", 0)
end

-- Always in UTC.
local function date(layout, moment)
  layout = string.gsub(layout or "%c", "^!", "")
  layout = string.gsub(layout, "%%.", { ["%F"] = "%Y-%m-%d", ["%c"] = "%d %b %y %H:%M UTC", ["%Z"] = "UTC" })
  return os.date("!" .. layout, moment or now())
end

local modules = {
  os = pick(os, "difftime", { time = time, date = date }),
  table = pick(table, "concat getn insert maxn remove", { sort = sort }),
}
if open then
  modules.coroutine = pick(coroutine, "create resume running status wrap yield", {})
  modules.math = pick(math, [[abs acos asin atan atan2 ceil cos cosh deg exp floor fmod frexp huge ldexp log log10 max
    min modf pi pow rad sin sinh sqrt tan tanh]], { mod = math.fmod })
  modules.string = pick(string, "byte char len lower rep reverse sub upper", {
    find = bounded(string.find),
    format = format,
    gfind = bounded(string.gmatch),
    gmatch = bounded(string.gmatch),
    gsub = bounded(string.gsub),
    match = bounded(string.match),
  })
end

local base = pick(_G, [[assert error getmetatable ipairs next pairs pcall rawequal rawget rawset select setmetatable
  tostring type unpack xpcall]], {
  _VERSION = "Lua 5.1",
  coroutine = modules.coroutine,
  math = modules.math,
  os = open and modules.os or nil,
  string = modules.string,
  table = modules.table,
  tonumber = number,
  print = function() end,
  require = function(name) return modules[name] or error("module " .. tostring(name) .. " not found") end,
})

local function metatable(index)
  return index and table.freeze({ __index = index, __metatable = false })
end

-- Only the last value counts. The others, which may be a million, stay in the interpreter.
local function run(script)
  return (select(-1, nil, script()))
end

return run, metatable(base), metatable(modules.string)
