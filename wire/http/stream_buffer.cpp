#include "wire/http/stream_buffer.hpp"

namespace hive::http {

piece::piece(std::string text, stream_budget_ptr budget) : text_(std::move(text)), budget_(std::move(budget)) {
  budget_->charge(sizeof(piece) + text_.capacity());
}

piece::~piece() { budget_->refund(sizeof(piece) + text_.capacity()); }

stream_buffer::pushed stream_buffer::push(piece_ptr next) {
  const std::lock_guard lock(mutex_);
  if (is_closed_) return pushed::closed;
  if (next->text().empty()) return pushed::behind;
  const bool is_first = pieces_.empty();
  if (!is_first && (waiting_bytes_ > bytes_max_ || budget_->is_spent())) {
    is_closed_ = true;  // a later piece must not follow the gap
    return pushed::overflow;
  }
  waiting_bytes_ += next->text().size();
  budget_->charge(sizeof(piece_ptr));
  pieces_.push_back(std::move(next));
  return is_first ? pushed::first : pushed::behind;
}

piece_ptr stream_buffer::front() const {
  const std::lock_guard lock(mutex_);
  return pieces_.empty() ? nullptr : pieces_.front();
}

void stream_buffer::pop() {
  const std::lock_guard lock(mutex_);
  if (pieces_.empty()) return;
  waiting_bytes_ -= pieces_.front()->text().size();
  budget_->refund(sizeof(piece_ptr));
  pieces_.pop_front();
}

void stream_buffer::on_gone(std::function<void()> callback) {
  {
    const std::lock_guard lock(mutex_);
    if (!is_gone_) {
      callback_ = std::move(callback);
      return;
    }
  }
  callback();
}

bool stream_buffer::is_gone() const {
  const std::lock_guard lock(mutex_);
  return is_gone_;
}

bool stream_buffer::is_watched() const {
  const std::lock_guard lock(mutex_);
  return callback_ != nullptr;
}

void stream_buffer::set_gone() {
  if (const auto callback = end(true)) callback();
}

void stream_buffer::close() { end(false); }

std::function<void()> stream_buffer::end(bool is_gone) {
  const std::lock_guard lock(mutex_);
  is_closed_ = true;
  is_gone_ = is_gone;
  budget_->refund(pieces_.size() * sizeof(piece_ptr));
  pieces_.clear();
  waiting_bytes_ = 0;
  return std::exchange(callback_, nullptr);
}

}  // namespace hive::http
