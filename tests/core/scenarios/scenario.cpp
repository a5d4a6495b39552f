#include "tests/core/scenarios/scenario.hpp"

#include <algorithm>
#include <cctype>
#include <map>
#include <memory>
#include <sstream>
#include <stdexcept>
#include <vector>

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <google/protobuf/text_format.h>

#include "core/machine/machine.hpp"
#include "core/state/rules_level.hpp"
#include "core/tables/keys.hpp"
#include "core/tables/memory_tables.hpp"
#include "hive/v1/plan.pb.h"
#include "tests/core/plans/flagged_plans.hpp"

namespace hive::core {
namespace {

using google::protobuf::EnumValueDescriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

constexpr std::int64_t begin_unix_ms = 1'000'000;
constexpr std::uint16_t shard = 1;

/// TASK_STATE_QUEUED of TaskState: "queued".
std::string name_of(const EnumValueDescriptor& value) {
  std::string prefix;
  for (const char letter : value.type()->name()) {
    if (std::isupper(static_cast<unsigned char>(letter)) != 0 && !prefix.empty()) prefix += '_';
    prefix += static_cast<char>(std::toupper(static_cast<unsigned char>(letter)));
  }
  std::string name = value.name();
  if (name.starts_with(prefix + "_")) name = name.substr(prefix.size() + 1);
  std::transform(name.begin(), name.end(), name.begin(), [](unsigned char letter) { return std::tolower(letter); });
  return name;
}

bool is_id(const FieldDescriptor& field) {
  const std::string& name = field.name();
  return field.cpp_type() == FieldDescriptor::CPPTYPE_UINT64 &&
         ((name == "id" && !field.containing_type()->name().ends_with("BulkChange")) || name.ends_with("_id") ||
          name.ends_with("_ids"));
}

/// Ids in a scenario are counted from 1; those of the machine carry its shard.
void complete_ids(Message& message) {
  const auto& reflection = *message.GetReflection();
  std::vector<const FieldDescriptor*> fields;
  reflection.ListFields(message, &fields);
  for (const FieldDescriptor* field : fields) {
    if (field->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE) {
      if (!field->is_repeated()) {
        complete_ids(*reflection.MutableMessage(&message, field));
        continue;
      }
      for (int i = 0; i < reflection.FieldSize(message, field); ++i)
        complete_ids(*reflection.MutableRepeatedMessage(&message, field, i));
    } else if (is_id(*field) && !field->is_repeated()) {
      reflection.SetUInt64(&message, field, make_id(shard, reflection.GetUInt64(message, field)));
    }
  }
}

std::string time_text(std::int64_t unix_ms) { return "+" + std::to_string(unix_ms - begin_unix_ms); }

std::string value_text(const Message& message, const FieldDescriptor& field) {
  const auto& reflection = *message.GetReflection();
  if (!field.is_repeated()) {
    if (is_id(field)) return std::to_string(reflection.GetUInt64(message, &field) & (make_id(1, 0) - 1));
    if (field.name().ends_with("unix_ms")) return time_text(reflection.GetInt64(message, &field));
    if (field.cpp_type() == FieldDescriptor::CPPTYPE_ENUM) return name_of(*reflection.GetEnum(message, &field));
  }
  std::string text;
  if (!field.is_repeated() && field.cpp_type() != FieldDescriptor::CPPTYPE_MESSAGE) {
    google::protobuf::TextFormat::PrintFieldValueToString(message, &field, -1, &text);
    return text;
  }
  const int count = field.is_repeated() ? reflection.FieldSize(message, &field) : 1;
  for (int i = 0; i < count; ++i) {
    google::protobuf::TextFormat::Printer printer;
    printer.SetSingleLineMode(true);
    std::string one;
    printer.PrintFieldValueToString(message, &field, field.is_repeated() ? i : -1, &one);
    while (!one.empty() && one.back() == ' ') one.pop_back();
    text += (i == 0 ? "" : ", ") + one;
  }
  return "[" + text + "]";
}

/// Fields that are set, by name, in the order of their numbers.
using record = std::map<int, std::pair<std::string, std::string>>;

record record_of(const Message& message) {
  record made;
  std::vector<const FieldDescriptor*> fields;
  message.GetReflection()->ListFields(message, &fields);
  for (const FieldDescriptor* field : fields) made[field->number()] = {field->name(), value_text(message, *field)};
  return made;
}

std::string text_of(const record& fields) {
  std::string text;
  for (const auto& [number, field] : fields) text += (text.empty() ? "" : ", ") + field.first + " " + field.second;
  return text;
}

std::string change_text(const record& before, const record& after) {
  std::string text;
  const auto add = [&text](const std::string& what) { text += (text.empty() ? "" : ", ") + what; };
  for (const auto& [number, field] : after) {
    const auto old = before.find(number);
    if (old == before.end())
      add(field.first + " " + field.second);
    else if (old->second.second != field.second)
      add(field.first + " " + old->second.second + " -> " + field.second);
  }
  for (const auto& [number, field] : before) {
    if (!after.contains(number)) add("no " + field.first);
  }
  return text;
}

const char* name_of(timer_kind kind) {
  switch (kind) {  // no default, so that the compiler asks for the name of a new kind
    case timer_kind::ready:
      return "ready";
    case timer_kind::queue_timeout:
      return "queue_timeout";
    case timer_kind::run_timeout:
      return "run_timeout";
    case timer_kind::total_timeout:
      return "total_timeout";
    case timer_kind::cancel_grace:
      return "cancel_grace";
    case timer_kind::retention:
      return "retention";
    case timer_kind::plan_deadline:
      return "plan_deadline";
    case timer_kind::plan_sweep:
      return "plan_sweep";
    case timer_kind::plan_upload:
      return "plan_upload";
    case timer_kind::release:
      return "release";
    case timer_kind::event_retention:
      return "event_retention";
    case timer_kind::worker_retention:
      return "worker_retention";
    case timer_kind::token_expiry:
      return "token_expiry";
    case timer_kind::array_sweep:
      return "array_sweep";
    case timer_kind::limit_key:
      return "limit_key";
    case timer_kind::schedule_start:
      return "schedule_start";
    case timer_kind::purged_stream:
      return "purged_stream";
    case timer_kind::hold_retention:
      return "hold_retention";
    case timer_kind::queue_sort:
      return "queue_sort";
    case timer_kind::plan_line:
      return "plan_line";
    case timer_kind::bulk_change:
      return "bulk_change";
    case timer_kind::journal_due:
      return "journal_due";
    case timer_kind::journal_purge:
      return "journal_purge";
    case timer_kind::child_sweep:
      return "child_sweep";
    case timer_kind::child_end:
      return "child_end";
    case timer_kind::sub_plan:
      return "sub_plan";
    case timer_kind::sub_plan_sweep:
      return "sub_plan_sweep";
    case timer_kind::signal_wait:
      return "signal_wait";
    case timer_kind::files:
      return "files";
    case timer_kind::call_expiry:
      return "call_expiry";
    case timer_kind::recovery:
      return "recovery";
    case timer_kind::array_gather:
      return "array_gather";
    case timer_kind::ancestor_check:
      return "ancestor_check";
    case timer_kind::family_turn:
      return "family_turn";
    case timer_kind::sender_key_expiry:
      return "sender_key_expiry";
    case timer_kind::stream_trim:
      return "stream_trim";
    case timer_kind::ask_check:
      return "ask_check";
    case timer_kind::drain_sweep:
      return "drain_sweep";
  }
  return "unknown";
}

const Message& body_of(const v1::Event& event) {
  std::vector<const FieldDescriptor*> fields;
  event.GetReflection()->ListFields(event, &fields);
  const auto body = std::find_if(fields.begin(), fields.end(), [](const FieldDescriptor* field) {
    return field->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE;
  });
  return body == fields.end() ? event : event.GetReflection()->GetMessage(event, *body);
}

/// Without the shard, also where ids stand within a text.
std::string with_short_ids(const std::string& text) {
  std::string made;
  for (std::size_t i = 0; i < text.size();) {
    std::size_t end = i;
    while (end < text.size() && std::isdigit(static_cast<unsigned char>(text[end])) != 0) ++end;
    if (end == i) {
      made += text[i++];
      continue;
    }
    const std::string digits = text.substr(i, end - i);
    const std::uint64_t value = digits.size() < 19 ? std::stoull(digits) : 0;
    made += value > 0 && shard_of(value) == shard ? std::to_string(value & (make_id(1, 0) - 1)) : digits;
    i = end;
  }
  return made;
}

/// Of a record what changes.
const Message& shown(const Message& one) { return one; }
const Message& shown(const v1::Schedule& one) { return one.status(); }

class player {
 public:
  player() : machine_({}, shard) {
    static_cast<void>(machine_.load(tables_));
    apply("raise_rules { level: " + std::to_string(rules_level_max) + " }");
  }

  void wait(std::int64_t ms) { now_ += ms; }

  std::string apply(const std::string& text) {
    v1::Command command;
    if (!google::protobuf::TextFormat::ParseFromString(text, &command))
      throw std::runtime_error("this is not a command: " + text);
    complete_ids(command);
    test::set_plan_flags(command);
    command.set_time_unix_ms(now_);
    effects out;
    auto outcome = machine_.apply(command, tables_, out);
    machine_.flush(tables_);

    lines_.str("");
    if (is_ok(outcome.status())) {
      outcome.clear_status();
      outcome.clear_worker();  // as its record, below
      outcome.clear_token();
      outcome.clear_schedule();
      line("ok", text_of(record_of(outcome)));
    } else {
      line("refused", to_string(to_error(outcome.status())));
    }
    for (const auto& event : out.events) line("event", text_of(record_of(body_of(event))));
    for (const auto& one : out.assignments) {
      v1::TaskAssignment brief = one.message;
      brief.clear_spec();
      line("assigned to " + number(one.worker.value), text_of(record_of(brief)));
    }
    for (const auto& one : out.revocations) line("revoked from " + number(one.worker.value), number(one.task.value));
    show<v1::TaskStatus>(table::task_status, "task");
    show<v1::TaskResult>(table::task_result, "result");
    show<v1::Worker>(table::worker, "worker");
    show<v1::PlanStatus>(table::plan_status, "plan");
    show<v1::Token>(table::token, "token");
    show<v1::LimitKey>(table::limit_key, "key of a limit");
    show<v1::Schedule>(table::schedule, "schedule");
    show_timers();
    return with_short_ids(lines_.str());
  }

 private:
  static std::string number(std::uint64_t id) { return std::to_string(id & (make_id(1, 0) - 1)); }

  void line(const std::string& what, const std::string& detail) {
    lines_ << "  " << what << (detail.empty() ? "" : ": " + detail) << "\n";
  }

  template <class Record>
  void show(table where, const std::string& what) {
    std::map<std::string, record> found;
    int count = 0;
    tables_.scan(where, {}, [&](std::string_view at, std::string_view value) {
      Record one;
      if (!one.ParseFromArray(value.data(), static_cast<int>(value.size())))
        throw std::runtime_error(what + ": a record cannot be read");
      ++count;
      found[what + " " +
            (at.size() == 8 && where != table::limit_key ? number(read_u64(at, 0)) : std::to_string(count))] =
          record_of(shown(one));
      return true;
    });
    auto& before = records_[where];
    for (const auto& [name, fields] : found) {
      const auto old = before.find(name);
      if (old == before.end())
        line("new " + name, text_of(fields));
      else if (const auto change = change_text(old->second, fields); !change.empty())
        line(name, change);
    }
    for (const auto& [name, fields] : before) {
      if (!found.contains(name)) line("no " + name, {});
    }
    before = std::move(found);
  }

  void show_timers() {
    std::map<std::string, std::string> found;
    tables_.scan(table::timer, {}, [&](std::string_view at, std::string_view) {
      const auto kind = static_cast<timer_kind>(read_number(at, 8, 1));
      const auto due = static_cast<std::int64_t>(read_u64(at, 0));
      const std::uint64_t id = read_u64(at, 9);
      const bool has_hash = kind == timer_kind::token_expiry || kind == timer_kind::limit_key;
      const std::string whose = has_hash ? "" : " of " + number(id);
      found[std::string{at}] = std::string{name_of(kind)} + (id == 0 ? "" : whose) + " at " + time_text(due);
      return true;
    });
    for (const auto& [at, text] : found) {
      if (!timers_.contains(at)) line("new timer", text);
    }
    for (const auto& [at, text] : timers_) {
      if (!found.contains(at)) line("no timer", text);
    }
    timers_ = std::move(found);
  }

  std::int64_t now_ = begin_unix_ms;
  memory_tables tables_;
  machine machine_;
  std::map<table, std::map<std::string, record>> records_;
  std::map<std::string, std::string> timers_;
  std::ostringstream lines_;
};

}  // namespace

std::string play_scenario(const std::string& text) {
  constexpr std::string_view mark = "> ";
  constexpr std::string_view after = "after ";
  player hive;
  std::istringstream lines(text);
  std::string made;
  for (std::string line; std::getline(lines, line);) {
    const bool is_result = line.starts_with("  ");
    if (is_result) continue;
    made += line + "\n";
    if (!line.starts_with(mark)) continue;
    const std::string what = line.substr(mark.size());
    if (what.starts_with(after))
      hive.wait(std::stoll(what.substr(after.size())));
    else
      made += hive.apply(what);
  }
  return made;
}

}  // namespace hive::core
