#include "actors/files/marked_store.hpp"

#include <spdlog/logger.h>

#include "base/file_tree.hpp"
#include "base/hex_text.hpp"
#include "config/logging.hpp"
#include "core/records/file_rows.hpp"

namespace hive {
namespace {

constexpr const char* mark_name = "hive-mark";
constexpr std::chrono::minutes write_failure_shown_for{1};
constexpr const char* foreign_text =
    "the file store has the mark of another cluster, or of this one before a restore, so nothing is removed from it; "
    "if no other cluster uses it, run hivectl file adopt";

std::string object_name(const v1::ChangeFiles::Object& object) {
  return object.hash().substr(0, 2) + "/" + object.hash() + "-" + to_hex(object.generation(), 16);
}

}  // namespace

void marked_store::set_trouble(const std::string& text) {
  const std::lock_guard lock(trouble_mutex_);
  const bool had_trouble = !context_.file_store_trouble.get().empty();
  context_.file_store_trouble.set(text);
  if (!had_trouble && !text.empty()) config::logger("files")->warn("the file store needs attention: {}", text);
  if (had_trouble && text.empty()) config::logger("files")->info("the file store works again");
}

error marked_store::note_failure(const error& failure) {
  was_reachable_ = false;
  set_trouble(failure.message);
  return {failure.code == errc::resource_exhausted ? failure.code : errc::unavailable, failure.message, "files.store"};
}

error marked_store::note_write_failure(const error& failure) {
  write_failed_at_ = std::chrono::steady_clock::now();
  return note_failure(failure);
}

result<bool> marked_store::check_mark() {
  const v1::FileLedger ledger = core::read_file_ledger(*context_.store->read());
  if (ledger.mark().empty()) return error{errc::unavailable, "the cluster has no mark for its file store yet", {}};
  auto found = store_.get(mark_name);
  if (!found && found.failure().code == errc::not_found) {
    const bool is_in_data_folder = context_.config.files.store.empty();
    if (!is_in_data_folder && ledger.totals().pieces() + ledger.totals().pieces_to_remove() != 0) {
      return note_failure({errc::unavailable,
                           "the file store " + context_.config.files.store +
                               " lacks this cluster's mark: check that it is mounted and that all members share it; if "
                               "it is a new store, run hivectl file adopt",
                           {}});
    }
    if (const auto written = store_.put(mark_name, ledger.mark()); !written) return note_failure(written.failure());
    found = ledger.mark();
  }
  if (!found) return note_failure(found.failure());
  was_reachable_ = true;
  is_foreign_ = *found != ledger.mark();
  const auto failed_at = write_failed_at_.load();
  if (failed_at == decltype(failed_at){} || std::chrono::steady_clock::now() - failed_at > write_failure_shown_for)
    set_trouble(is_foreign_ ? foreign_text : "");
  if (context_.config.files.bytes_max == 0) context_.file_bytes_max = store_.capacity_bytes() / 2;
  return !is_foreign_;
}

result<void> marked_store::check_reachable() {
  if (store_.is_remote() && was_reachable_) return {};
  const auto checked = check_mark();
  return checked ? result<void>{} : checked.failure();
}

result<void> marked_store::adopt() {
  const auto written = store_.put(mark_name, core::read_file_ledger(*context_.store->read()).mark());
  if (!written) return note_failure(written.failure());
  was_reachable_ = false;
  return check_reachable();
}

result<void> marked_store::put(const v1::ChangeFiles::Object& object, std::string_view bytes) {
  if (auto reachable = check_reachable(); !reachable) return reachable;
  if (const auto written = store_.put(object_name(object), bytes); !written)
    return note_write_failure(written.failure());
  if (write_failed_at_.exchange({}) != std::chrono::steady_clock::time_point{})
    set_trouble(is_foreign_ ? foreign_text : "");
  return {};
}

result<std::string> marked_store::get(const v1::ChangeFiles::Object& object) {
  const auto is_whole = [&](const result<std::string>& got) { return got && sha256_hex(*got) == object.hash(); };
  for (bool is_second_look = false;; is_second_look = true) {
    auto got = store_.get(object_name(object));
    if (is_whole(got)) return got;
    if (!got && got.failure().code != errc::not_found) return note_failure(got.failure());
    // The mark is read after each look: the store may have come back, or gone away, in between.
    if (const auto marked = check_mark(); !marked) return marked.failure();
    if (is_second_look) return error{errc::data_loss, got ? "it has other bytes" : "it is gone", {}};
  }
}

result<void> marked_store::remove(const v1::ChangeFiles::Object& object) {
  const auto removed = store_.remove(object_name(object));
  return removed ? removed : note_write_failure(removed.failure());
}

}  // namespace hive
