#include "apps/hivectl/commands/debug_log.hpp"

#include <algorithm>
#include <array>
#include <memory>
#include <optional>

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <nlohmann/json.hpp>

#include "base/hex_text.hpp"
#include "base/ids.hpp"
#include "core/records/event_rows.hpp"
#include "core/tables/keys.hpp"
#include "hive/v1/command.pb.h"
#include "persistence/recent/redo_log.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::hivectl {
namespace {

using nlohmann::ordered_json;

enum class key_form : std::uint8_t { task, worker, number };

/// What rows of a table are for people. Others show their bytes. Values that hold secrets have no message here.
struct row_form {
  core::table where;
  key_form key;
  const char* message;  // empty: the value is none
};

constexpr std::array row_forms{row_form{core::table::task_spec, key_form::task, "TaskSpec"},
                               row_form{core::table::task_payload, key_form::task, ""},
                               row_form{core::table::task_status, key_form::task, "TaskStatus"},
                               row_form{core::table::task_result, key_form::task, "TaskResult"},
                               row_form{core::table::task_log, key_form::task, "TaskLogRow"},
                               row_form{core::table::worker, key_form::worker, "Worker"},
                               row_form{core::table::lease, key_form::worker, ""},
                               row_form{core::table::plan, key_form::task, "PlanSpec"},
                               row_form{core::table::plan_status, key_form::task, "PlanStatus"},
                               row_form{core::table::plan_step, key_form::task, "PlanStep"},
                               row_form{core::table::plan_edge, key_form::task, ""},
                               row_form{core::table::event, key_form::number, ""},
                               row_form{core::table::log, key_form::number, ""},
                               row_form{core::table::array, key_form::task, "Array"},
                               row_form{core::table::schedule, key_form::number, "Schedule"}};

const row_form* form_of(core::table where) {
  const auto found =
      std::find_if(row_forms.begin(), row_forms.end(), [where](const row_form& one) { return one.where == where; });
  return found == row_forms.end() ? nullptr : &*found;
}

std::string key_text(core::table where, std::string_view key) {
  const row_form* form = form_of(where);
  if (form != nullptr && key.size() >= 8) {
    const std::uint64_t id = core::read_u64(key, 0);
    const std::string first = form->key == key_form::task     ? to_string(task_id{id})
                              : form->key == key_form::worker ? to_string(worker_id{id})
                                                              : std::to_string(id);
    return key.size() == 8 ? first : first + " " + to_hex(key.substr(8));
  }
  const bool is_text = std::all_of(key.begin(), key.end(), [](char byte) { return byte > ' ' && byte <= '~'; });
  return is_text ? std::string{key} : to_hex(key);
}

/// The event of a row that has one by itself, or the list of the events that share the row.
std::optional<ordered_json> events_json(std::uint64_t first, std::string_view row) try {
  ordered_json events = ordered_json::array();
  core::scan_event_row(first, row, first, [&](const v1::Event& event) {
    events.push_back(schema::to_json(event));
    return true;
  });
  return core::is_shared_event_row(row) ? events : events.front();
} catch (const core::table_error&) {
  return std::nullopt;
}

/// The value as a message; nothing for one that is none, or cannot be read.
std::optional<ordered_json> value_json(core::table where, std::string_view key, std::string_view value) {
  if (where == core::table::event) return events_json(core::read_u64(key, 0), value);
  if (where == core::table::task_payload) {  // as it would stand in its spec
    v1::TaskSpec spec;
    spec.set_payload(std::string{value});
    return schema::to_json(spec);
  }
  const row_form* form = form_of(where);
  if (form == nullptr || *form->message == '\0') return std::nullopt;
  const auto* type = google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(std::string{"hive.v1."} +
                                                                                               form->message);
  if (type == nullptr) return std::nullopt;
  const std::unique_ptr<google::protobuf::Message> message{
      google::protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New()};
  if (!message->ParseFromArray(value.data(), static_cast<int>(value.size()))) return std::nullopt;
  return schema::to_json(*message);
}

ordered_json change_json(core::table where, std::string_view key, std::optional<std::string_view> value,
                         bool has_values) {
  ordered_json change{{"table", core::table_names[static_cast<std::size_t>(where)]},
                      {"key", key_text(where, key)},
                      {"is_erased", !value}};
  if (!value) return change;
  change["bytes"] = value->size();
  const auto shown = has_values ? value_json(where, key, *value) : std::nullopt;
  if (shown) change["value"] = *shown;
  return change;
}

std::string line_of(const ordered_json& change) {
  const bool is_erased = change["is_erased"].get<bool>();
  std::string line = (is_erased ? "  erase " : "  put   ") + change["table"].get<std::string>() + "  " +
                     change["key"].get<std::string>();
  if (!is_erased) line += "  " + std::to_string(change["bytes"].get<std::uint64_t>()) + " bytes";
  if (change.contains("value")) line += "  " + schema::json_text(change["value"]);
  return line;
}

}  // namespace

int show_redo_log(const session& context, const log_arguments& told) {
  ordered_json batches = ordered_json::array();
  const auto read = persistence::visit_batches(told.data_dir, [&](const persistence::logged_batch& batch) {
    ordered_json changes = ordered_json::array();
    persistence::read_changes(batch.changes, [&](core::table where, std::string_view key, auto value) {
      changes.push_back(change_json(where, key, value, told.has_values));
    });
    if (!context.out.is_table()) {
      batches.push_back({{"batch", batch.number},
                         {"generation", batch.generation},
                         {"file", batch.file.filename().string()},
                         {"offset", batch.offset},
                         {"changes", std::move(changes)}});
      return;
    }
    context.out.print_line("batch " + std::to_string(batch.number) + "  generation " +
                           std::to_string(batch.generation) + "  " + batch.file.filename().string() + " at byte " +
                           std::to_string(batch.offset));
    for (const auto& change : changes) context.out.print_line(line_of(change));
  });
  if (!read) return fail(context, read.failure());
  if (!context.out.is_table()) context.out.print_value(batches);
  return 0;
}

}  // namespace hive::hivectl
