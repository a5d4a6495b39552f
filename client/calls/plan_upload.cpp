#include "client/calls/plan_upload.hpp"

#include <utility>

namespace hive {
namespace {

constexpr std::size_t part_bytes_max = 900UL * 1024;
/// A step takes up to 20 times more memory as a message than serialized, and each thread's allocator keeps that memory
/// for a while. Without this bound, the parts of small steps would take more memory than the whole plan.
constexpr int part_steps_max = 2'000;
constexpr std::size_t step_overhead_bytes = 8;
constexpr int restarts_max = 5;
/// The last part is answered when the whole plan is checked and durable.
constexpr std::chrono::milliseconds last_part_timeout{600'000};

/// One upload; kept alive by the callback of the part that is on its way.
class plan_upload : public std::enable_shared_from_this<plan_upload> {
 public:
  plan_upload(const std::shared_ptr<channel>& owner, v1::CreatePlanRequest head, packed_plan plan,
              std::function<void(result<v1::CreatePlanResponse>)> done)
      : owner_(owner), head_(std::move(head)), plan_(std::move(plan)), done_(std::move(done)) {}

  void start() {
    upload_id_ = random_number() | 1;
    part_ = 0;
    next_step_ = 0;
    next_need_ = 0;
    is_within_step_ = false;
    send_part();
  }

 private:
  void send_part() {
    const auto owner = owner_.lock();
    if (!owner) return done_(error{errc::unavailable, "the client was closed", {}});
    v1::UploadPlanPartRequest request;
    request.set_upload_id(upload_id_);
    request.set_part(part_);
    if (head_.has_caller()) *request.mutable_caller() = head_.caller();
    std::size_t bytes = 0;
    if (part_ == 0) {
      *request.mutable_head() = head_;
      bytes = request.head().ByteSizeLong();
    }
    while (next_step_ < plan_.size() && !is_within_step_ && request.steps_size() < part_steps_max) {
      const std::size_t size = plan_.step_bytes(next_step_) + step_overhead_bytes;
      if (bytes + size > part_bytes_max) break;
      plan_.read_step(next_step_++, *request.add_steps());
      bytes += size;
    }
    // A step that is larger than a part begins one.
    if (request.steps().empty() && next_step_ < plan_.size()) add_piece(request, plan_.step(next_step_));
    const bool is_last = next_step_ == plan_.size();
    request.set_is_last(is_last);
    if (is_last && head_.has_call_identity()) *request.mutable_call_identity() = head_.call_identity();
    ++part_;
    // The node takes a part that it has already as done, so each part may be repeated.
    owner->start(
        std::move(request), repeat::always,
        [self = shared_from_this()](result<v1::UploadPlanPartResponse> reply) { self->on_reply(std::move(reply)); },
        is_last ? last_part_timeout : std::chrono::milliseconds{0});
  }

  /// As many of its needs as fit, behind its other fields or behind the needs of the part before.
  void add_piece(v1::UploadPlanPartRequest& request, const v1::PlanStepSpec& step) {
    request.set_continues_last_step(is_within_step_);
    auto& piece = *request.add_steps();
    if (!is_within_step_) {
      piece = step;
      piece.clear_needs();
    }
    std::size_t bytes = piece.ByteSizeLong();
    while (next_need_ < step.needs_size() && bytes + step.needs(next_need_).size() + 8 <= part_bytes_max) {
      bytes += step.needs(next_need_).size() + 8;
      piece.add_needs(step.needs(next_need_++));
    }
    is_within_step_ = next_need_ < step.needs_size();
    if (is_within_step_) return;
    next_need_ = 0;
    ++next_step_;
  }

  void on_reply(result<v1::UploadPlanPartResponse> reply) {
    if (!reply) {
      // Another node, or this one after a restart, does not know the parts that were sent before.
      const bool is_unknown = reply.failure().code == errc::failed_precondition && reply.failure().field == "upload_id";
      if (is_unknown && restarts_++ < restarts_max) return start();
      return done_(reply.failure());
    }
    if (next_step_ < plan_.size()) return send_part();
    done_(std::move(*reply->mutable_plan()));
  }

  std::weak_ptr<channel> owner_;
  v1::CreatePlanRequest head_;
  packed_plan plan_;
  std::function<void(result<v1::CreatePlanResponse>)> done_;
  std::uint64_t upload_id_ = 0;
  std::uint32_t part_ = 0;
  std::size_t next_step_ = 0;
  int next_need_ = 0;  // of the step that is on its way in pieces
  bool is_within_step_ = false;
  int restarts_ = 0;
};

}  // namespace

void upload_plan(const std::shared_ptr<channel>& owner, v1::CreatePlanRequest head, packed_plan plan,
                 std::function<void(result<v1::CreatePlanResponse>)> done) {
  *head.mutable_document() = plan.head();
  const std::size_t bytes = plan.step_bytes_total() + step_overhead_bytes * plan.size();
  if (head.ByteSizeLong() + bytes <= part_bytes_max) {
    *head.mutable_document() = plan.document();
    owner->start(std::move(head), repeat::always, std::move(done));
    return;
  }
  std::make_shared<plan_upload>(owner, std::move(head), std::move(plan), std::move(done))->start();
}

}  // namespace hive
