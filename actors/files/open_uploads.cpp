#include "actors/files/open_uploads.hpp"

#include <utility>

namespace hive {

void open_uploads::add(const v1::WantPiecesRequest& announcement, const v1::WantPiecesResponse& answer,
                       time_point now) {
  if (answer.missing().empty()) return;
  upload added{std::make_shared<const v1::WantPiecesRequest>(announcement), now};
  const std::lock_guard lock(mutex_);
  for (const std::string& hash : answer.missing()) stop_awaiting(hash);
  ++last_number_;
  for (const std::string& hash : answer.missing()) {
    if (awaited_by_.emplace(hash, last_number_).second) ++added.awaited;
  }
  uploads_.emplace(last_number_, std::move(added));
  pieces_ += static_cast<std::size_t>(announcement.pieces_size());
  while (pieces_ > pieces_max) forget_oldest();
}

std::shared_ptr<const v1::WantPiecesRequest> open_uploads::note_arrival(const std::string& hash, time_point now,
                                                                        std::chrono::milliseconds interval) {
  const std::lock_guard lock(mutex_);
  const auto awaited = awaited_by_.find(hash);
  if (awaited == awaited_by_.end()) return nullptr;
  upload& owner = uploads_.at(awaited->second);
  auto due = now - owner.held_at >= interval ? owner.announcement : nullptr;
  if (due) owner.held_at = now;
  stop_awaiting(hash);
  return due;
}

void open_uploads::stop_awaiting(const std::string& hash) {
  const auto awaited = awaited_by_.extract(hash);
  if (!awaited) return;
  upload& owner = uploads_.at(awaited.mapped());
  if (--owner.awaited != 0) return;
  pieces_ -= static_cast<std::size_t>(owner.announcement->pieces_size());
  uploads_.erase(awaited.mapped());
}

void open_uploads::forget_oldest() {
  const std::uint64_t number = uploads_.begin()->first;
  const auto announcement = uploads_.begin()->second.announcement;
  for (const v1::WantedPiece& piece : announcement->pieces()) {
    const auto awaited = awaited_by_.find(piece.hash());
    if (awaited != awaited_by_.end() && awaited->second == number) stop_awaiting(piece.hash());
  }
}

}  // namespace hive
