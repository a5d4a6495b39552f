#include "actors/files/marked_store.hpp"

#include <charconv>
#include <utility>

#include <spdlog/logger.h>

#include "base/file_tree.hpp"
#include "base/store_names.hpp"
#include "base/text.hpp"
#include "config/logging.hpp"
#include "core/records/file_rows.hpp"

namespace hive {
namespace {

constexpr std::chrono::minutes write_failure_shown_for{1};
constexpr const char* foreign_text =
    "the file store has the mark of another cluster, or of this one before a restore, so nothing is removed from it; "
    "if no other cluster uses it, run hivectl file adopt";
constexpr const char* disk_advice = "free some disk space, or purge tasks with files";

std::string object_name(const v1::ChangeFiles::Object& object) {
  return store_object_name(object.hash(), object.generation());
}

}  // namespace

void marked_store::set_trouble(const std::string& text) {
  const std::lock_guard lock(trouble_mutex_);
  const bool had_trouble = !context_.file_store_trouble.get().empty();
  context_.file_store_trouble.set(text);
  if (!had_trouble && !text.empty()) config::logger("files")->warn("the file store needs attention: {}", text);
  if (had_trouble && text.empty()) config::logger("files")->info("the file store works again");
}

std::string marked_store::lasting_trouble() const {
  if (store_.room_bytes() < piece_bytes_max)
    return std::string{"the file store is full: its disk has no room for uploads; "} + disk_advice;
  if (const std::lock_guard lock(failed_read_mutex_); failed_read_) return failed_read_->trouble;
  return is_foreign_ ? foreign_text : "";
}

std::string marked_store::location() const {
  const std::string& setting = context_.config.files.store;
  return setting.empty() ? context_.config.node.data_dir + "/files" : setting;
}

error marked_store::note_failure(const error& failure) {
  const bool is_full = failure.code == errc::resource_exhausted;
  const std::string text = (is_full ? "the file store is full: " : "the file store is unavailable: ") + failure.message;
  was_reachable_ = false;
  set_trouble(text);
  return {is_full ? errc::resource_exhausted : errc::unavailable, text, "files.store"};
}

error marked_store::note_write_failure(const error& failure) {
  write_failed_at_ = std::chrono::steady_clock::now();
  return note_failure(failure);
}

result<bool> marked_store::check_mark() {
  const v1::FileLedger ledger = core::read_file_ledger(*context_.store->read());
  if (ledger.mark().empty()) return error{errc::unavailable, "the cluster has no mark for its file store yet", {}};
  auto found = store_.get(store_mark_name);
  if (!found && found.failure().code == errc::not_found) {
    const std::string& setting = context_.config.files.store;
    // Unused objects matter only in a store that may be unmounted: they would stay in it for ever.
    if (ledger.totals().pieces() != 0 || (!setting.empty() && ledger.totals().pieces_to_remove() != 0)) {
      return note_failure({errc::unavailable,
                           location() +
                               " lacks this cluster's mark: check that it is mounted and that all members share it, or "
                               "copy the store there; if the store is lost, run hivectl file adopt",
                           {}});
    }
    if (const auto written = store_.put(store_mark_name, ledger.mark()); !written)
      return note_failure(written.failure());
    found = ledger.mark();
  }
  if (!found) return note_failure(found.failure());
  if (!is_sha256_hex(trim(*found))) {
    return note_failure({errc::unavailable,
                         location() + "/" + store_mark_name +
                             " does not hold a mark: copy it from a copy of the store, or run hivectl file adopt",
                         {}});
  }
  was_reachable_ = true;
  is_foreign_ = *found != ledger.mark();
  const auto failed_at = write_failed_at_.load();
  if (failed_at == decltype(failed_at){} || std::chrono::steady_clock::now() - failed_at > write_failure_shown_for)
    set_trouble(lasting_trouble());
  if (context_.config.files.bytes_max == 0) context_.file_bytes_max = store_.capacity_bytes() / 2;
  return !is_foreign_;
}

result<void> marked_store::check_reachable() {
  if (store_.is_remote() && was_reachable_) return {};
  const auto checked = check_mark();
  return checked ? result<void>{} : checked.failure();
}

void marked_store::try_at_start() {
  if (!store_.is_remote()) return;
  const auto mark = store_.get(store_mark_name);
  if (mark || mark.failure().code == errc::not_found || context_.is_stopping) return;
  config::logger("files")->warn("cannot read the file store at the start: {}", mark.failure().message);
  note_failure(mark.failure());
}

void marked_store::repeat_failed_read() {
  std::unique_lock lock(failed_read_mutex_);
  if (!failed_read_) return;
  const v1::ChangeFiles::Object object = failed_read_->object;
  lock.unlock();
  const auto piece = core::read_piece(*context_.store->read(), object.hash());
  if (piece && piece->generation() == object.generation()) {
    const auto got = store_.get(object_name(object));
    if (!got && got.failure().code != errc::not_found) return;
  }
  lock.lock();
  if (failed_read_ && object_name(failed_read_->object) == object_name(object)) failed_read_.reset();
}

result<void> marked_store::adopt() {
  const auto written = store_.put(store_mark_name, core::read_file_ledger(*context_.store->read()).mark());
  if (!written) return note_failure(written.failure());
  was_reachable_ = false;
  write_failed_at_ = std::chrono::steady_clock::time_point{};
  return check_reachable();
}

result<void> marked_store::check_room(std::uint64_t bytes) {
  const std::uint64_t room = store_.room_bytes();
  if (bytes <= room) return {};
  return note_write_failure({errc::resource_exhausted,
                             "the upload needs " + std::to_string(bytes) + " bytes, and the disk has room for " +
                                 std::to_string(room) + "; " + disk_advice,
                             {}});
}

result<void> marked_store::put(const v1::ChangeFiles::Object& object, std::string_view bytes) {
  if (auto reachable = check_reachable(); !reachable) return reachable;
  if (auto room = check_room(bytes.size()); !room) return room;
  const auto write = [&] {
    const auto written = store_.put(object_name(object), bytes);
    return written ? written : note_write_failure(written.failure());
  };
  const auto check = [this] {
    const auto checked = check_mark();
    return checked ? result<void>{} : checked.failure();
  };
  if (auto done = store_.is_remote() ? check_after_write_.run(write, check) : write(); !done) return done;
  if (write_failed_at_.exchange({}) != std::chrono::steady_clock::time_point{}) set_trouble(lasting_trouble());
  return {};
}

result<std::string> marked_store::get(const v1::ChangeFiles::Object& object) {
  const auto is_whole = [&](const result<std::string>& got) { return got && sha256_hex(*got) == object.hash(); };
  for (bool is_second_look = false;; is_second_look = true) {
    auto got = store_.get(object_name(object));
    if (is_whole(got)) return got;
    if (!got && got.failure().code != errc::not_found) {
      const error failure = note_failure(got.failure());
      const std::lock_guard lock(failed_read_mutex_);
      failed_read_ = failed_read{object, failure.message};
      return failure;
    }
    // The mark is read after each look: the store may have come back, or gone away, in between.
    if (const auto marked = check_mark(); !marked) return marked.failure();
    if (is_second_look) return error{errc::data_loss, got ? "it has other bytes" : "it is gone", {}};
  }
}

result<marked_store::whole_object> marked_store::find(const v1::ChangeFiles::Object& object) {
  auto own = get(object);
  if (own) return whole_object{object, *std::move(own)};
  if (own.failure().code != errc::data_loss) return own.failure();
  const std::string prefix = store_object_prefix(object.hash());
  const auto names = store_.list(prefix);
  // Credentials may lack the right to list. Nothing is lost by giving up here, because the next read looks again.
  if (!names) return error{errc::data_loss, own.failure().message + ", and " + names.failure().message, {}};
  for (const std::string& name : *names) {
    std::uint64_t generation = 0;
    std::from_chars(name.data() + prefix.size(), name.data() + name.size(), generation, 16);
    v1::ChangeFiles::Object other = object;
    other.set_generation(generation);
    if (generation == object.generation() || name != object_name(other)) continue;
    auto bytes = get(other);
    if (bytes) return whole_object{std::move(other), *std::move(bytes)};
    if (bytes.failure().code != errc::data_loss) return bytes.failure();
  }
  return own.failure();
}

bool marked_store::has_size(const v1::ChangeFiles::Object& object, std::uint64_t bytes) {
  const auto size = store_.size_of(object_name(object));
  return size && *size == bytes;
}

result<void> marked_store::remove(const v1::ChangeFiles::Object& object) {
  const auto removed = store_.remove(object_name(object));
  return removed ? removed : note_write_failure(removed.failure());
}

}  // namespace hive
