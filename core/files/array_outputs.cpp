#include "core/files/array_outputs.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/file_tree.hpp"
#include "core/files/declared_files.hpp"
#include "core/files/file_uses.hpp"
#include "core/files/trees.hpp"
#include "core/plan_documents/document_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/scope/array_rows.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/row_budget.hpp"

namespace hive::core {
namespace {

/// Four digits sort the items of any array whose outputs fit a tree.
std::string item_folder(std::uint32_t index) {
  constexpr std::size_t digits = 4;
  const std::string number = std::to_string(index);
  return std::string(digits - std::min(digits, number.size()), '0') + number;
}

/// A single file keeps the name that it had in the item's folder.
void add_item_output(v1::TreeListing& all, std::uint32_t index, const std::string& path, v1::TreeListing one) {
  const std::string folder = item_folder(index);
  if (is_single_file(one)) one.mutable_entries(0)->set_path(path.substr(path.rfind('/') + 1));
  for (v1::TreeEntry& entry : *one.mutable_entries()) {
    entry.set_path(folder + "/" + entry.path());
    *all.add_entries() = std::move(entry);
  }
  if (!one.entries().empty()) return;
  v1::TreeEntry& empty = *all.add_entries();
  empty.set_path(folder);
  empty.set_kind(v1::TreeEntry::FOLDER);
}

/// Reading counts against the row budget as one row, and one more for every KiB.
void count_read(context& on, std::size_t bytes) {
  constexpr std::size_t row_bytes = 1'024;
  if (!on.has(feature::batched_gather)) return;
  for (std::size_t rows = 1 + bytes / row_bytes; rows > 0; --rows) on.state.undo.count_row();
}

/// The rows with the entries that earlier commands have collected for one output. The first item's index follows.
key collected_prefix(std::uint64_t array, int output) {
  return gather_key(array).u32(static_cast<std::uint32_t>(output));
}

/// One command's share of a gather.
class output_gather {
 public:
  output_gather(context& on, const v1::TaskStatus& status) : on_(on), array_(status.array_id()) {
    if (!read_message(on.tables, table::array_item, gather_key(array_), state_)) list_outputs(status);
    first_item_ = state_.next_item();
    listings_.resize(static_cast<std::size_t>(state_.outputs_size()));
    if (has_outputs()) started_ = read_array(on.tables, array_).next();
  }

  [[nodiscard]] bool has_outputs() const { return !state_.outputs().empty(); }
  [[nodiscard]] bool has_read_all() const { return has_too_many() || state_.next_item() >= started_; }

  void read_next_item() {
    const std::uint32_t index = state_.next_item();
    state_.set_next_item(index + 1);
    const auto row = on_.tables.get(table::task_result, key{}.u64(array_ + index));
    count_read(on_, row.value_or("").size());
    const auto left = views::parse_record<v1::TaskResult>(table::task_result, row).value_or(v1::TaskResult{});
    for (int i = 0; i < state_.outputs_size(); ++i) {
      const auto made = std::find_if(left.files().begin(), left.files().end(),
                                     [&](const v1::NamedFile& one) { return one.name() == state_.outputs(i).name(); });
      if (made != left.files().end()) collect(i, index, *made);
    }
  }

  /// Keeps what has been read for a later call.
  void store_progress() {
    for (int i = 0; i < state_.outputs_size(); ++i) {
      const v1::TreeListing& part = listings_[static_cast<std::size_t>(i)];
      if (!part.entries().empty())
        put_message(on_, table::array_item, collected_prefix(array_, i).u32(first_item_), part);
    }
    put_message(on_, table::array_item, gather_key(array_), state_);
  }

  /// Stores a tree for each output. Call once all results have been read.
  google::protobuf::RepeatedPtrField<v1::NamedFile> store_trees() {
    google::protobuf::RepeatedPtrField<v1::NamedFile> files;
    for (int i = 0; i < state_.outputs_size(); ++i) {
      v1::NamedFile& gathered = *files.Add();
      gathered.set_name(state_.outputs(i).name());
      if (has_too_many() || state_.outputs(i).paths() > static_cast<std::uint32_t>(tree_paths_max)) continue;
      v1::TreeListing all = whole_listing(i);
      if (normalize_listing(all, listing_bytes_max_of(on_))) *gathered.mutable_file() = put_tree(on_, all);
    }
    return files;
  }

  [[nodiscard]] const v1::ArrayGather& state() const { return state_; }

 private:
  [[nodiscard]] bool has_too_many() const { return started_ > static_cast<std::uint32_t>(tree_paths_max); }

  void list_outputs(const v1::TaskStatus& status) {
    v1::TaskSpec spec = views::read_shared_spec(on_.tables, array_).value_or(v1::TaskSpec{});
    if (status.plan_id() != 0) add_sub_plan_outputs(on_, status, spec);
    for (const v1::OutputSpec& declared : spec.outputs()) {
      v1::ArrayGather::Output& output = *state_.add_outputs();
      output.set_name(declared.name());
      output.set_path(declared.path());
    }
  }

  void collect(int which, std::uint32_t index, const v1::NamedFile& made) {
    v1::ArrayGather::Output& output = *state_.mutable_outputs(which);
    if (output.paths() > static_cast<std::uint32_t>(tree_paths_max)) return;
    if (on_.has(feature::checked_files) && !find_declared_file(on_, made.file().tree(), {})) {
      if (!state_.has_missing()) {
        state_.mutable_missing()->set_item(index);
        *state_.mutable_missing()->mutable_output() = made;
      }
      return give_up(output);
    }
    v1::TreeListing& part = listings_[static_cast<std::size_t>(which)];
    const int before = part.entries_size();
    add_item_output(part, index, output.path(), require_listing(on_.tables, made.file().tree()));
    output.set_paths(output.paths() + static_cast<std::uint32_t>(part.entries_size() - before));
    for (int i = before; i < part.entries_size(); ++i) {
      const std::size_t bytes = part.entries(i).ByteSizeLong();
      output.set_bytes(output.bytes() + bytes);
      count_read(on_, bytes);
    }
    if (on_.has(feature::batched_gather) && output.bytes() > listing_bytes_max) give_up(output);
  }

  /// The output gets no file, like one with too many paths.
  static void give_up(v1::ArrayGather::Output& output) { output.set_paths(tree_paths_max + 1); }

  v1::TreeListing whole_listing(int which) {
    v1::TreeListing all = std::move(listings_[static_cast<std::size_t>(which)]);
    const std::string prefix{collected_prefix(array_, which).view()};
    for (const std::string& first : keys_after(on_.tables, table::array_item, prefix)) {
      v1::TreeListing part;
      read_message(on_.tables, table::array_item, prefix + first, part);
      all.MergeFrom(part);
    }
    return all;
  }

  context& on_;
  std::uint64_t array_;
  v1::ArrayGather state_;
  std::uint32_t started_ = 0;
  std::uint32_t first_item_ = 0;           // of this command
  std::vector<v1::TreeListing> listings_;  // collected by this command, one for each output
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
  if (!on.has(feature::batched_gather) || !on.tables.get(table::meta, file_ledger_key)) return true;
  output_gather gather{on, status};
  if (gather.has_read_all()) return true;
  do {
    gather.read_next_item();
  } while (!gather.has_read_all() && !is_budget_spent(on));
  gather.store_progress();
  if (!gather.has_read_all()) arm_timer(on, on.now, timer_kind::array_gather, status.array_id());
  return gather.has_read_all();
}

std::optional<error> find_missing_output(const context& on, const v1::TaskStatus& status) {
  v1::ArrayGather state;
  if (on.has(feature::checked_files)) read_message(on.tables, table::array_item, gather_key(status.array_id()), state);
  return describe_missing(on, state);
}

void forget_item_outputs(context& on, std::uint64_t array) {
  if (!on.has(feature::batched_gather)) return;
  const std::string prefix{gather_key(array).view()};
  for (const std::string& rest : keys_after(on.tables, table::array_item, prefix))
    on.tables.erase(table::array_item, prefix + rest);
}

void gather_array_outputs(context& on, task_id id, v1::TaskStatus& status) {
  // A rerun has copied the gathered outputs. After an internal error, gathering may be the rule that throws.
  const bool is_skipped = status.reason() == v1::REASON_REUSED || status.reason() == v1::REASON_INTERNAL_ERROR;
  if (on.has(feature::batched_gather) && is_skipped) return forget_item_outputs(on, status.array_id());
  output_gather gather{on, status};
  if (!gather.has_outputs()) return;
  while (!gather.has_read_all()) gather.read_next_item();
  put_result_files(on, id, status, gather.store_trees());
  if (const auto missing = describe_missing(on, gather.state()); missing && reason_text_of(status).empty())
    set_reason_text(status, hive_text(on, *missing));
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
