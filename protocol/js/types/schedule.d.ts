import type { Kind } from "./arguments.js";
export type ScheduleOptions = {
    /**
     * publish after so many milliseconds, or after a duration such as "10m"; at most 366 days.
     * The number 0 without a scheduleKey is an ordinary publish
     */
    delay?: number | string | false | null;
    /**
     * instead of delay: publish at this time. A string is ISO 8601, with a time zone
     */
    publishAt?: Date | string | false | null;
    /**
     * names the pending event in its topic, and replaces the one with this key; the id by default
     */
    scheduleKey?: string | number | false | null;
};
export type Immediate = {
    delay?: false | null;
    publishAt?: false | null;
};
export type Deferred = ScheduleOptions & ({
    delay: number | string;
} | {
    publishAt: Date | string;
});
export declare const SCHEDULE_KEY: Kind;
/** @type {Record<string, Kind>} */
export declare const SCHEDULE: Record<string, Kind>;
/** Adds the rules between the options of SCHEDULE and others. @param {Kind} read the kind of an event's options @returns {Kind} */
export declare function schedulable(read: Kind): Kind;
/**
 * The fields of a request for checked options, or undefined for an ordinary publish. A delay of 0 alone is one, because
 * applications pass it without the permission sched.
 * @param {ScheduleOptions} options @returns {object | undefined}
 */
export declare function scheduleFields({ delay, publishAt, scheduleKey }: ScheduleOptions): object | undefined;
/**
 * An event's result, or an error in its place if the node has ignored the schedule.
 * @param {ScheduleOptions} options checked @param {any} result as in the response to a batch @returns {any}
 */
export declare function confirmSchedule(options: ScheduleOptions, result: any): any;
