#include "http_api/requests/added_headers.hpp"

#include <utility>

namespace hive::gateway {
namespace {

class header_adder final : public http::exchange {
 public:
  header_adder(http::exchange_ptr inner, std::vector<http::header> headers)
      : inner_(std::move(inner)), headers_(std::move(headers)) {}

  void answer(http::answer whole) override { inner_->answer(completed(std::move(whole))); }
  void answer_after(std::chrono::milliseconds delay, http::answer late) override {
    inner_->answer_after(delay, completed(std::move(late)));
  }
  void begin(http::answer head) override { inner_->begin(completed(std::move(head))); }
  void cut_off(http::answer refusal) override { inner_->cut_off(completed(std::move(refusal))); }

  bool write(std::string text) override { return inner_->write(std::move(text)); }
  bool write(http::piece_ptr shared) override { return inner_->write(std::move(shared)); }
  [[nodiscard]] std::size_t waiting_bytes() const override { return inner_->waiting_bytes(); }
  void end() override { inner_->end(); }
  void on_gone(std::function<void()> callback) override { inner_->on_gone(std::move(callback)); }
  [[nodiscard]] bool is_gone() const override { return inner_->is_gone(); }
  bool is_local() override { return inner_->is_local(); }
  std::optional<uid_t> owner() override { return inner_->owner(); }
  result<std::optional<gate::identity>> certificate() override { return inner_->certificate(); }

 private:
  [[nodiscard]] http::answer completed(http::answer response) const {
    response.headers.insert(response.headers.end(), headers_.begin(), headers_.end());
    return response;
  }

  const http::exchange_ptr inner_;
  const std::vector<http::header> headers_;
};

}  // namespace

http::exchange_ptr with_headers(http::exchange_ptr exchange, std::vector<http::header> headers) {
  return std::make_shared<header_adder>(std::move(exchange), std::move(headers));
}

}  // namespace hive::gateway
