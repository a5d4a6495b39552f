#include "core/files/array_outputs.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/file_tree.hpp"
#include "core/files/declared_files.hpp"
#include "core/files/gathered_folder.hpp"
#include "core/files/result_files.hpp"
#include "core/files/trees.hpp"
#include "core/plan_documents/document_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/item_names.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/row_budget.hpp"

namespace hive::core {
namespace {

using named_files = google::protobuf::RepeatedPtrField<v1::NamedFile>;

/// What an array may gather at once if it is stopped while it waits to run again.
constexpr std::uint64_t sudden_gather_rows_max = 10 * command_budget_rows;

google::protobuf::RepeatedPtrField<v1::OutputSpec> outputs_to_gather(const context& on, const v1::TaskStatus& status) {
  v1::TaskSpec spec = views::read_shared_spec(on.tables, status.array_id()).value_or(v1::TaskSpec{});
  if (status.plan_id() != 0) add_sub_plan_outputs(on, status, spec);
  return spec.outputs();
}

template <class Named>
const Named* find_by_name(const google::protobuf::RepeatedPtrField<Named>& all, const std::string& name) {
  const auto found = std::find_if(all.begin(), all.end(), [&](const Named& one) { return one.name() == name; });
  return found == all.end() ? nullptr : &*found;
}

/// One command's share of a gather. It reads the items in the order of their folders, and then closes the outputs.
class output_gather {
 public:
  output_gather(context& on, const v1::TaskStatus& status)
      : on_(on), array_(status.array_id()), row_(read_array(on.tables, array_)), names_(on.tables, array_) {
    if (!read_message(on.tables, table::array_item, gather_key(array_), state_)) {
      for (const v1::OutputSpec& declared : outputs_to_gather(on, status)) {
        v1::ArrayGather::Output& output = *state_.add_outputs();
        output.set_name(declared.name());
        output.set_path(declared.path());
      }
    }
    for (int i = 0; i < state_.outputs_size(); ++i) folders_.emplace_back(on, status, i, *state_.mutable_outputs(i));
  }

  [[nodiscard]] bool is_done() const { return state_.next_output() == folders_.size(); }
  [[nodiscard]] const v1::ArrayGather& state() const { return state_; }

  /// Adds one tree of one item, or closes one output.
  void advance() {
    const bool has_read_all = state_.next_item() >= (row_.has_names() ? row_.count() : row_.next());
    if (has_read_all) {
      folders_[state_.next_output()].close();
    } else if (collect_next_tree()) {
      return state_.set_next_part(state_.next_part() + 1);
    }
    state_.clear_next_part();
    state_.set_next_output(state_.next_output() + 1);
    if (has_read_all || state_.next_output() < folders_.size()) return;
    state_.clear_next_output();
    state_.set_next_item(state_.next_item() + 1);
    item_.reset();
  }

  void store_progress() {
    for (gathered_folder& folder : folders_) folder.save();
    put_message(on_, table::array_item, gather_key(array_), state_);
  }

  named_files take_files() {
    if (!is_done()) {
      for (v1::ArrayGather::Output& output : *state_.mutable_outputs())
        output.set_error("the array was stopped; retry it");
    }
    named_files files;
    for (const gathered_folder& folder : folders_) *files.Add() = folder.file();
    return files;
  }

 private:
  struct ended_item {
    std::uint32_t index = 0;
    std::string folder;
    named_files files;
  };

  ended_item read_next_item() {
    const std::uint32_t index = names_.index_at(state_.next_item());
    const auto row = on_.tables.get(table::task_result, key{}.u64(array_ + index));
    count_gather_read(on_, row.value_or("").size());
    const auto left = views::parse_record<v1::TaskResult>(table::task_result, row).value_or(v1::TaskResult{});
    return {index, row_.has_names() ? names_.at(index) : numbered_folder(index, row_.count()), left.files()};
  }

  /// A path with an expression is known only to the item.
  std::string path_of(const v1::ArrayGather::Output& output, std::uint32_t index) {
    if (!output.path().empty()) return output.path();
    const auto spec = views::read_spec_without_payload(on_.tables, array_ + index).value_or(v1::TaskSpec{});
    count_gather_read(on_, spec.ByteSizeLong());
    const v1::OutputSpec* const own = find_by_name(spec.outputs(), output.name());
    return own == nullptr ? output.name() : own->path();
  }

  /// Returns true if the item's output has further parts, as the gathered output of a sub-plan can.
  bool collect_next_tree() {
    if (!item_) item_ = read_next_item();
    v1::ArrayGather::Output& output = *state_.mutable_outputs(static_cast<int>(state_.next_output()));
    const v1::NamedFile* const made = find_by_name(item_->files, output.name());
    if (made == nullptr || !output.error().empty()) return false;
    if (!read_tree(on_.tables, made->file().tree())) {
      if (!state_.has_missing()) {
        state_.mutable_missing()->set_item(item_->index);
        *state_.mutable_missing()->mutable_output() = *made;
      }
      output.set_error("the file of item " + item_label(on_.tables, array_, item_->index) + " is not stored");
      return false;
    }
    v1::TreeListing listing = require_listing(on_.tables, made->file().tree());
    const int part = static_cast<int>(state_.next_part());
    const int parts = listing.parts_size();
    if (part < parts) listing = require_listing(on_.tables, listing.parts(part).file().tree());
    const bool has_name = !made->file_name().empty();
    const std::string path = has_name ? made->file_name() : path_of(output, item_->index);
    folders_[state_.next_output()].add(in_item_folder(std::move(listing), item_->folder, path));
    return part + 1 < parts;
  }

  context& on_;
  std::uint64_t array_;
  v1::Array row_;
  name_reader names_;
  v1::ArrayGather state_;
  std::vector<gathered_folder> folders_;  // one for each output
  std::optional<ended_item> item_;        // the next one, once it has been read
};

std::optional<error> describe_missing(const context& on, const v1::ArrayGather& state) {
  if (!state.has_missing()) return std::nullopt;
  const v1::NamedFile& output = state.missing().output();
  const std::string field = "outputs." + output.name() + " of item " + std::to_string(state.missing().item());
  // If the file has been uploaded since, the gathered folder still lacks it.
  const auto found = find_declared_file(on, output.file().tree(), field);
  return found ? error{errc::not_found, "its file was not stored", field} : found.failure();
}

}  // namespace

bool read_item_outputs(context& on, const v1::TaskStatus& status) {
  if (!on.tables.get(table::meta, file_ledger_key)) return true;
  output_gather gather{on, status};
  if (gather.is_done()) return true;
  do {
    gather.advance();
  } while (!gather.is_done() && !is_budget_spent(on));
  gather.store_progress();
  if (!gather.is_done()) arm_timer(on, on.now, timer_kind::array_gather, status.array_id());
  return gather.is_done();
}

std::optional<error> find_missing_output(const context& on, const v1::TaskStatus& status) {
  v1::ArrayGather state;
  read_message(on.tables, table::array_item, gather_key(status.array_id()), state);
  return describe_missing(on, state);
}

void forget_item_outputs(context& on, std::uint64_t array) {
  const std::string prefix{gather_key(array).view()};
  for (const std::string& rest : keys_after(on.tables, table::array_item, prefix))
    on.tables.erase(table::array_item, prefix + rest);
  release_gathered_parts(on, array);
}

void gather_array_outputs(context& on, task_id id, v1::TaskStatus& status) {
  // A rerun has copied the gathered outputs. After an internal error, gathering may be the rule that throws.
  if (status.reason() == v1::REASON_REUSED || status.reason() == v1::REASON_INTERNAL_ERROR)
    return forget_item_outputs(on, status.array_id());
  output_gather gather{on, status};
  if (gather.state().outputs().empty()) return;
  const std::uint64_t rows_max = on.state.undo.rows() + sudden_gather_rows_max;
  while (!gather.is_done() && (status.state() == v1::TASK_STATE_COMPLETED || on.state.undo.rows() < rows_max))
    gather.advance();
  put_result_files(on, id, status, gather.take_files());
  if (const auto missing = describe_missing(on, gather.state()); missing && reason_text_of(status).empty())
    set_reason_text(status, hive_text(*missing));
  forget_item_outputs(on, status.array_id());
}

void add_sub_plan_outputs(const context& on, const v1::TaskStatus& step, v1::TaskSpec& spec) {
  const std::uint32_t number = require_plan_step(on, plan_id{step.plan_id()}, step.step_index()).sub_plan();
  const auto plan = number == 0 ? std::nullopt : views::read_plan(on.tables, step.plan_id());
  const auto document = plan ? read_document_part(on.tables, root_of(step.plan_id(), *plan), number, 0) : std::nullopt;
  if (!document) return;
  for (const v1::Label& declared : document->head().outputs()) {
    v1::OutputSpec& output = *spec.add_outputs();
    output.set_name(declared.key());
    output.set_path(declared.key());
  }
}

}  // namespace hive::core
