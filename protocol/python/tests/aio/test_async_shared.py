"""The tests of Client, on AsyncClient. A test that is None here is about threads or processes."""

import facade
import test_end
import test_erase
import test_request
import test_retries
import test_scheduled
import test_subscription
import test_worker
from fake import PATIENCE, Case
from pushd._aio.tasks import join

MODULES = {"pushd._worker.": "pushd._aio.worker.", "pushd._subscription.": "pushd._aio.subscription."}


class OnAsyncClient(Case):
    def setUp(self):
        self.addCleanup(facade.close_all)
        super().setUp()
        self.patch("pushd.Client", facade.Client)

    def patch(self, target, value):
        for blocking, asynchronous in MODULES.items():
            target = target.replace(blocking, asynchronous)
        super().patch(target, value)

    def record_pauses(self):
        pauses = []

        async def pause(_driver, seconds):
            pauses.append(seconds)

        self.patch("pushd._aio.driver.Driver._pause", pause)
        return pauses


class Retries(OnAsyncClient, test_retries.Retries):
    pass


class Tokens(OnAsyncClient, test_retries.Tokens):
    def test_a_web_page_is_a_temporary_failure_of_the_token_function(self):
        self.patch("facade.awaitable", lambda function: function)  # a thread may start later than max_wait
        super().test_a_web_page_is_a_temporary_failure_of_the_token_function()


class Connections(OnAsyncClient, test_retries.Connections):
    test_a_child_process_opens_its_own_connection = None

    def test_the_environment_selects_a_proxy(self):
        self.patch("pushd._cluster.FIRST_PAUSE", PATIENCE)  # the shortest timeout, which includes the tunnel's request
        super().test_the_environment_selects_a_proxy()


class Request(OnAsyncClient, test_request.Request):
    pass


class End(OnAsyncClient, test_end.End):
    pass


class Erase(OnAsyncClient, test_erase.Erase):
    pass


class Scheduling(OnAsyncClient, test_scheduled.Scheduling):
    pass


class Canceling(OnAsyncClient, test_scheduled.Canceling):
    pass


class Subscriptions(OnAsyncClient, test_subscription.Subscriptions):
    pass


class Results(OnAsyncClient, test_worker.Results):
    test_work_that_has_not_run_is_not_acknowledged = None  # test_async_mistakes has its own


class Leases(OnAsyncClient, test_worker.Leases):
    test_handlers_reuse_their_thread = None
    test_handlers_that_hang_cannot_pile_up = None

    def patch(self, target, value):
        if target != "pushd._worker.wait":
            super().patch(target, value)
            return

        async def watch(_worker, lease, handler):
            value([], lease.seconds_until_due())
            return await join(handler, 0.01)

        super().patch("pushd._aio.worker.Worker._watch", watch)


class LateLeases(OnAsyncClient, test_worker.LateLeases):
    pass


class Stopping(OnAsyncClient, test_worker.Stopping):
    test_a_keyboard_interrupt_waits_for_the_running_handlers = None  # test_async_worker has its own
