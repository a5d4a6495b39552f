#include "core/queries/dropped_settings.hpp"

#include <algorithm>
#include <array>
#include <set>
#include <vector>

#include "base/text.hpp"
#include "base/utf8.hpp"
#include "core/expr/json.hpp"

namespace hive::core {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

/// Whether no user sets the field, or a request keeps it by leaving it out.
bool is_unlisted(const FieldDescriptor& field) {
  constexpr std::array<std::string_view, 6> names{"apply_set", "changed_by",   "content_type",
                                                  "files",     "trace_parent", "trace_state"};
  return field.options().GetExtension(v1::role) == v1::FieldFacts::HINT || std::ranges::count(names, field.name()) != 0;
}

/// The keys of a JSON object, the texts of a list, or the names or keys of a list's messages.
std::set<std::string> members_of_setting(const Message& settings, const FieldDescriptor& field) {
  const auto& access = *settings.GetReflection();
  std::set<std::string> members;
  if (!field.is_repeated()) {
    expr::budget cost;
    const auto parsed = expr::read_json(access.GetString(settings, &field), cost);
    if (!parsed || !parsed->is_map()) return members;
    for (const auto& [name, value] : parsed->as_map()) members.emplace(name);
    return members;
  }
  for (int i = 0; i < access.FieldSize(settings, &field); ++i) {
    if (field.type() == FieldDescriptor::TYPE_STRING) members.insert(access.GetRepeatedString(settings, &field, i));
    const FieldDescriptor* const name = field.message_type() != nullptr ? field.message_type()->field(0) : nullptr;
    if (name == nullptr || name->is_repeated() || name->type() != FieldDescriptor::TYPE_STRING) continue;
    const Message& member = access.GetRepeatedMessage(settings, &field, i);
    members.insert(member.GetReflection()->GetString(member, name));
  }
  return members;
}

// NOLINTNEXTLINE(misc-no-recursion): the parsers bound the depth of a message
void list_dropped(const Message& before, const Message& after, const std::string& path,
                  std::vector<std::string>& names) {
  const auto& access = *before.GetReflection();
  std::vector<const FieldDescriptor*> fields;
  access.ListFields(before, &fields);
  for (const FieldDescriptor* const field : fields) {
    if (is_unlisted(*field)) continue;
    const std::string name = path + field->name();
    const bool has_members = field->is_repeated() || field->type() == FieldDescriptor::TYPE_BYTES;
    if (const auto had = has_members ? members_of_setting(before, *field) : std::set<std::string>{}; !had.empty()) {
      const auto has = members_of_setting(after, *field);
      for (const std::string& member : had) {
        if (!has.contains(member)) names.push_back(std::string{name}.append(".").append(member));
      }
    } else if (field->is_repeated()) {
      if (access.FieldSize(after, field) == 0) names.push_back(name);
    } else if (field->message_type() != nullptr) {
      list_dropped(access.GetMessage(before, field), access.GetMessage(after, field), name + ".", names);
    } else if (!access.HasField(after, field)) {
      names.push_back(name);
    }
  }
}

}  // namespace

std::string warn_of_dropped_settings(const Message& before, const Message& after) {
  constexpr std::size_t named_max = 20;
  constexpr std::size_t name_bytes_max = 200;
  std::vector<std::string> names;
  list_dropped(before, after, {}, names);
  if (names.empty()) return {};
  const auto shortened = [](const std::string& name) { return cut_utf8(name, name_bytes_max); };
  return "this change drops " + join_first(names, named_max, shortened) + "; repeat the settings that you want to keep";
}

std::string warn_of_schedule_update(const v1::ScheduleSpec& before, const v1::SetSchedule& update) {
  v1::ScheduleSpec had = before;
  v1::ScheduleSpec has = update.spec();
  had.clear_cron();
  had.clear_every_ms();
  if (has.cron().empty()) had.clear_time_zone();
  if (has.every_ms() == 0) had.clear_offset_ms();
  had.clear_plan();
  had.clear_definition();
  const std::string& arguments = before.has_plan() ? before.plan().arguments() : before.definition().arguments();
  if (has.has_plan()) had.mutable_plan()->set_arguments(arguments);
  if (has.has_definition()) had.mutable_definition()->set_arguments(arguments);
  if (has.has_task()) {  // without the defaults, as they are stored
    *has.mutable_task()->mutable_retry() = update.asked().retry();
    *has.mutable_task()->mutable_timeouts() = update.asked().timeouts();
  } else {
    had.clear_task();
  }
  return warn_of_dropped_settings(had, has);
}

std::string warn_of_partial_keys(const v1::Limit& limit) {
  constexpr std::size_t named_max = 5;
  std::vector<std::string> gaps;
  for (const v1::KeyLimit& own : limit.keys()) {
    const bool has_rate = own.rate().count() != 0;
    const bool has_max = own.max_running() != 0;
    if (has_max && !has_rate && limit.rate().count() != 0) gaps.push_back("key " + own.key() + " has no rate");
    if (has_rate && !has_max && limit.max_running() != 0) gaps.push_back("key " + own.key() + " has no max_running");
  }
  if (gaps.empty()) return {};
  return join_first(gaps, named_max) + ", because a key's settings replace the limit's; give such a key both settings";
}

}  // namespace hive::core
