// The tasks and the workflow of docs/clients/cpp.md. shop.cpp calls them, and tests/typed/manual_test.cpp tests them.
#pragma once

#include <chrono>
#include <functional>
#include <hive/hive.hpp>
#include <map>
#include <mutex>
#include <string>

namespace shop {

struct parcel {
  std::string item;
  std::string address;
};
struct receipt {
  std::string text;
};

inline constexpr hive::task<receipt(parcel)> ship{"shop.ship", {.max_attempts = 5}};

struct purchase {
  std::string item;
  int cents;
};

inline constexpr hive::workflow<receipt(purchase)> order{"shop.order"};

struct terms {
  int left;
  int right;
};

inline constexpr hive::task<int(terms)> add{"shop.add"};

/// Stands for a payment service. It ignores a repeated charge, and the refund of a charge that it has not made.
class bank {
 public:
  void charge(const std::string& payment_id, int cents) {
    const std::lock_guard lock(mutex_);
    if (charges_.emplace(payment_id, cents).second) statement_ += "charged " + std::to_string(cents) + "\n";
  }
  void refund(const std::string& payment_id) {
    const std::lock_guard lock(mutex_);
    if (const auto charged = charges_.extract(payment_id))
      statement_ += "refunded " + std::to_string(charged.mapped()) + "\n";
  }
  [[nodiscard]] std::string statement() const {
    const std::lock_guard lock(mutex_);
    return statement_;
  }

 private:
  mutable std::mutex mutex_;
  std::map<std::string, int> charges_;
  std::string statement_;
};

inline void add_handlers(hive::app& app, bank& payments) {
  app.on(ship, [](const parcel& sent) {
    if (sent.address == "Atlantis") throw hive::failure{"we do not deliver there"};
    return receipt{sent.item + " goes to " + sent.address};
  });

  app.on(order, [&payments](hive::context& ctx, const purchase& bought) {
    const std::string payment_id = ctx.uuid();
    return ctx.with_undo([&](hive::undo& undo) {
      undo.add("refund", &bank::refund, std::ref(payments), payment_id);
      ctx.step("charge", &bank::charge, std::ref(payments), payment_id, bought.cents);
      const auto address = ctx.signal<std::string>("address", std::chrono::days{3});
      return ctx.call(ship, {bought.item, address});
    });
  });

  app.on(add, [](terms given) { return given.left + given.right; });
}

}  // namespace shop
