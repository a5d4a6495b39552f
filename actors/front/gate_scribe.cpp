#include "actors/front/gate_scribe.hpp"

#include <algorithm>
#include <atomic>
#include <cstring>
#include <string>
#include <vector>

#include <caf/make_counted.hpp>

#include "wire/messages/large_frames.hpp"

namespace hive {
namespace {

/// After so many headers and payloads of one connection the others have their turn, and the actors that got them.
constexpr int reads_at_once = 50;
/// A buffer that had more to hold gives its memory back.
constexpr std::size_t kept_bytes_max = 64U << 10U;

/// CAF's own are descriptors.
caf::io::connection_handle next_handle() {
  static std::atomic<std::int64_t> next{1LL << 32};
  return caf::io::connection_handle::from_int(next++);
}

void clear(std::vector<char>& buffer) {
  buffer.clear();
  if (buffer.capacity() > kept_bytes_max) buffer.shrink_to_fit();
}

class gate_scribe final : public caf::io::scribe {
 public:
  gate_scribe(network_loop& loop, std::function<void()> on_ready)
      : scribe(next_handle()), loop_(loop), on_ready_(std::move(on_ready)) {}

  // What the gate does.

  std::optional<std::size_t> write(std::span<const std::uint8_t> from) {
    if (is_closed_) return std::nullopt;
    if (!wanted_ || reads_ == reads_at_once) return 0;
    const auto part = from.first(std::min(from.size(), *wanted_ - incoming_.size()));
    const auto* const bytes = reinterpret_cast<const char*>(part.data());
    incoming_.reserve(*wanted_);
    incoming_.insert(incoming_.end(), bytes, bytes + part.size());
    if (incoming_.size() == *wanted_) {
      consume(&loop_, incoming_.data(), incoming_.size());
      clear(incoming_);
      if (++reads_ == reads_at_once) come_back();
    } else if (!part.empty()) {
      note_frame_part(*this);  // the gate ends a connection whose frame takes too long
    }
    return part.size();
  }

  std::optional<std::size_t> read(std::span<std::uint8_t> into) {
    if (sent_ == sending_.size()) {
      clear(sending_);
      sending_.swap(outgoing_);
      sent_ = 0;
    }
    if (sending_.empty()) return is_closed_ ? std::nullopt : std::optional<std::size_t>{0};
    const std::size_t count = std::min(into.size(), sending_.size() - sent_);
    std::memcpy(into.data(), sending_.data() + sent_, count);
    sent_ += count;
    return count;
  }

  [[nodiscard]] std::size_t unread_bytes() const { return sending_.size() - sent_ + outgoing_.size(); }

  void lose_gate() {
    has_gate_ = false;
    come_back();
  }

  // What the broker does.

  void configure_read(caf::io::receive_policy::config policy) override {
    if (!std::exchange(wanted_, policy.second)) come_back();
  }
  void flush() override {
    if (!outgoing_.empty()) come_back();
  }
  void graceful_shutdown() override {
    is_closed_ = true;
    if (has_gate_) come_back();
    detach(&loop_, false);
  }
  std::vector<char>& wr_buf() override { return outgoing_; }
  std::vector<char>& rd_buf() override { return incoming_; }
  void ack_writes(bool) override {}
  void add_to_loop() override {}
  void remove_from_loop() override {}
  [[nodiscard]] std::string addr() const override { return {}; }
  [[nodiscard]] std::uint16_t port() const override { return 0; }

 private:
  /// Neither side is called back while it calls, and all that the broker writes meanwhile leaves together.
  void come_back() {
    if (std::exchange(is_coming_back_, true)) return;
    loop_.post_send([self = caf::intrusive_ptr<gate_scribe>(this)] { self->on_back(); });
  }

  void on_back() {
    is_coming_back_ = false;
    reads_ = 0;
    if (has_gate_) return on_ready_();
    detach(&loop_, true);
  }

  network_loop& loop_;
  const std::function<void()> on_ready_;
  std::optional<std::size_t> wanted_;  // none: the broker has not taken the connection yet
  std::vector<char> incoming_;
  std::vector<char> outgoing_;
  std::vector<char> sending_;  // was outgoing_
  std::size_t sent_ = 0;       // of sending_
  int reads_ = 0;
  bool has_gate_ = true;
  bool is_closed_ = false;  // by the broker
  bool is_coming_back_ = false;
};

class scribe_end final : public gate::basp_end {
 public:
  explicit scribe_end(caf::intrusive_ptr<gate_scribe> scribe) : scribe_(std::move(scribe)) {}
  ~scribe_end() override { scribe_->lose_gate(); }
  scribe_end(const scribe_end&) = delete;
  scribe_end& operator=(const scribe_end&) = delete;

  std::optional<std::size_t> write(std::span<const std::uint8_t> from) override { return scribe_->write(from); }
  std::optional<std::size_t> read(std::span<std::uint8_t> into) override { return scribe_->read(into); }
  [[nodiscard]] std::size_t unread_bytes() const override { return scribe_->unread_bytes(); }

 private:
  caf::intrusive_ptr<gate_scribe> scribe_;
};

}  // namespace

std::pair<caf::io::scribe_ptr, std::unique_ptr<gate::basp_end>> make_gate_scribe(network_loop& loop,
                                                                                 std::function<void()> on_ready) {
  const auto scribe = caf::make_counted<gate_scribe>(loop, std::move(on_ready));
  return {scribe, std::make_unique<scribe_end>(scribe)};
}

}  // namespace hive
